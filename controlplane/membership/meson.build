# Who the other routers are: the memberlist protocol.
membership_core_sources = files('address_book.cpp', 'broadcast_queue.cpp', 'core.cpp',
  'core_digest.cpp', 'core_exchange.cpp', 'core_gossip.cpp', 'core_probe.cpp', 'core_rules.cpp',
  'core_suspicion.cpp', 'core_word.cpp', 'intern.cpp', 'member_table.cpp', 'suspicion.cpp')
membership_lib = static_library('sluice_membership', membership_core_sources,
  'assembler.cpp', 'crc.cpp', 'decode.cpp', 'driver.cpp', 'encode.cpp', 'fields.cpp', 'host_address.cpp',
  'join_trial.cpp', 'key_deriver.cpp', 'key_file.cpp', 'keyring.cpp', 'layers.cpp', 'lzw.cpp', 'membership.cpp',
  'membership_keys.cpp', 'membership_survey.cpp', 'msgpack.cpp', 'seeds.cpp', 'serf.cpp', 'state_writer.cpp',
  'stream.cpp', 'stream_scan.cpp', 'streams.cpp',
  dependencies: [config_dep, contracts_dep, asio_dep, crypto_dep, fmt_dep], override_options: grouped + seldom_run)
membership_dep = declare_dependency(link_with: membership_lib,
  dependencies: [config_dep, contracts_dep, asio_dep, crypto_dep, fmt_dep])
