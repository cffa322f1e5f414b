# Sums of calls over all routers; a library of its own for its tests.
call_survey_parts = [api_proto_dep, calls_dep, replication_protocol_dep, fmt_dep]
call_survey_lib = static_library('sluice_call_survey', 'call_sums.cpp', 'call_survey.cpp',
  dependencies: call_survey_parts, override_options: grouped + seldom_run)
call_survey_dep = declare_dependency(link_with: call_survey_lib, dependencies: call_survey_parts)

# The gRPC services.
api_parts = [api_proto_dep, health_dep, membership_dep, replication_dep, persistence_dep, dead_letters_dep,
  registry_dep, forwarding_dep, capability_dep, host_dep, link_dep, route_image_dep, rules_manager_dep, selector_dep,
  store_dep, configuration_dep, config_dep, fmt_dep, call_survey_dep]
api_lib = static_library('sluice_api',
  'agents_service.cpp', 'bulk_agents.cpp', 'capability_service.cpp', 'cluster_join.cpp', 'cluster_service.cpp',
  'cluster_view.cpp', 'configuration_service.cpp', 'config_shown.cpp',
  'convert.cpp', 'convert_status.cpp', 'convert_trace.cpp', 'dead_letters_service.cpp', 'find_elsewhere.cpp',
  'follow_trace.cpp', 'forwarding_service.cpp', 'near_names.cpp', 'router_service.cpp', 'rules_service.cpp',
  'selectors_affected.cpp', 'selectors_list.cpp', 'selectors_service.cpp', 'server.cpp', 'store_service.cpp',
  'store_tenants.cpp', 'stream_watch.cpp', 'suggest.cpp', 'trace_hub.cpp', 'wait_applied.cpp', 'convert_bond.cpp',
  'drop_remedies.cpp', 'read_gauges.cpp', 'calls.cpp', 'tenants_service.cpp',
  'caller.cpp', 'gate.cpp', 'listener.cpp',
  'revocations_service.cpp',
  'passes_service.cpp', 'health_facts.cpp', 'health_watch.cpp', 'calls_service.cpp', 'service_log.cpp',
  dependencies: api_parts + [spdlog_dep],
  override_options: grouped + seldom_run + ['unity_size=16'])   # all at once would take 2 GB
api_dep = declare_dependency(link_with: api_lib, dependencies: api_parts)
