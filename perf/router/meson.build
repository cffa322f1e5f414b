executable('veth_peer', 'veth_peer.cpp', dependencies: contracts_dep, override_options: message_path,
  build_by_default: false)
