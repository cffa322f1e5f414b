# The state that the dataplane should have: next hops, peers and routes. Sent again after a restart.
core_sources += files(
  'adjacency_table.cpp', 'feed.cpp', 'forwarding.cpp', 'group_table.cpp', 'image_in_use.cpp', 'kept_commands.cpp',
  'member_table.cpp', 'next_hop_table.cpp', 'next_image.cpp', 'peers.cpp', 'route_images.cpp', 'route_table.cpp',
  'settings.cpp', 'slot_list.cpp', 'name_match_table.cpp')
