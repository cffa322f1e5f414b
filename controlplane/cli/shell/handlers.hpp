// The handlers that the command table names, by file. Each prints its result through the context
// and returns the exit status, or an Error that run() prints. One thread.
#pragma once

#include <string>

#include "controlplane/cli/shell/command.hpp"

namespace sluice::cli {

// router_commands.cpp
Outcome status(Context& c);
Outcome version(Context& c);
// setup_command.cpp, report_command.cpp
Outcome set_up(Context& c);
Outcome write_report(Context& c);
// dev_command.cpp
Outcome run_for_development(Context& c);
// run_command.cpp
Outcome run_application(Context& c);
// doctor.cpp
Outcome doctor(Context& c);
// console_command.cpp
Outcome console(Context& c);
// dataplane_commands.cpp
Outcome dataplane_replace(Context& c);
// stats_commands.cpp
Outcome stats(Context& c);
Outcome drops(Context& c);
// agent_commands.cpp
Outcome agent_add(Context& c);
Outcome agent_import(Context& c);  // agent_import.cpp
Outcome agent_delete(Context& c);
Outcome agent_list(Context& c);
Outcome agent_show(Context& c);
Outcome agent_resolve(Context& c);
Outcome agent_token(Context& c);
// service_commands.cpp
Outcome service_list(Context& c);
Outcome service_show(Context& c);
// capability_commands.cpp
Outcome agent_drain(Context& c);
Outcome capability_list(Context& c);
Outcome capability_show(Context& c);
Outcome capability_explain(Context& c);
Outcome capability_members(Context& c);
Outcome capability_add(Context& c);
Outcome capability_delete(Context& c);
// route_commands.cpp
Outcome route_lookup(Context& c);
Outcome route_count(Context& c);
Outcome adjacency_list(Context& c);
// port_commands.cpp
Outcome port_list(Context& c);
Outcome port_show(Context& c);
Outcome port_disable(Context& c);
Outcome port_enable(Context& c);
Outcome port_capture(Context& c);
Outcome neighbor_list(Context& c);
// peer_commands.cpp
Outcome peer_add(Context& c);
Outcome peer_delete(Context& c);
Outcome peer_list(Context& c);
Outcome tenant_list(Context& c);
// gateway_commands.cpp
Outcome gateway_show(Context& c);
Outcome gateway_set(Context& c);
Outcome gateway_add(Context& c);
Outcome gateway_delete(Context& c);
Outcome gateway_unset(Context& c);
Outcome gateway_apply(Context& c);
// pass_commands.cpp
Outcome pass_create(Context& c);
Outcome pass_renew(Context& c);
Outcome pass_show(Context& c);
Outcome pass_list(Context& c);
// tenant_limits.cpp
Outcome tenant_limits(Context& c);
// node_commands.cpp
Outcome node_list(Context& c);
Outcome node_show(Context& c);
Outcome node_leave(Context& c);
Outcome node_force_leave(Context& c);
// cluster_setup.cpp
Outcome cluster_init(Context& c);
Outcome cluster_join(Context& c);
// cluster_commands.cpp
Outcome cluster_join_token(Context& c);
Outcome cluster_check(Context& c);
Outcome cluster_events(Context& c);
Outcome cluster_keys(Context& c);
// config_commands.cpp
Outcome config_show(Context& c);
Outcome config_check(Context& c);
Outcome config_reload(Context& c);
// config_edit.cpp
Outcome config_set(Context& c);
Outcome config_add(Context& c);
Outcome config_delete(Context& c);
Outcome config_move(Context& c);
Outcome config_diff(Context& c);
Outcome config_edit(Context& c);
Outcome config_merge(Context& c);
Outcome config_discard(Context& c);
// config_commit.cpp
Outcome config_commit(Context& c);
Outcome config_confirm(Context& c);
Outcome config_rollback(Context& c);
Outcome config_apply(Context& c);
// config_history.cpp
Outcome config_history(Context& c);
// config_help.cpp
Outcome config_help(Context& c);
// rule_commands.cpp
Outcome rule_list(Context& c);
Outcome rule_check(Context& c);
Outcome rule_test(Context& c);
// store_commands.cpp, store_tenant_commands.cpp, store_import.cpp, store_offline.cpp
Outcome store_status(Context& c);
Outcome store_verify(Context& c);
Outcome store_verify_folder(Context& c);
Outcome store_restore(Context& c);
Outcome store_salvage(Context& c);
Outcome store_compact(Context& c);
Outcome store_migrate(Context& c);
Outcome store_usage(Context& c);
Outcome store_export(Context& c);
Outcome store_import(Context& c);
Outcome store_delete(Context& c);
Outcome store_estimate(Context& c);
// backup_commands.cpp, restore_command.cpp
Outcome store_backup(Context& c);
Outcome back_up_router(Context& c);
Outcome restore_router(Context& c);
// selector_commands.cpp, selector_import.cpp, selector_record.cpp
Outcome selector_add(Context& c);
Outcome selector_delete(Context& c);
Outcome selector_list(Context& c);
Outcome selector_import(Context& c);
Outcome selector_affected(Context& c);
Outcome selector_publish(Context& c);
// dead_commands.cpp
Outcome dead_list(Context& c);
Outcome dead_show(Context& c);
Outcome dead_replay(Context& c);
Outcome dead_delete(Context& c);
// revoke_commands.cpp
Outcome revoke_credentials(Context& c);
Outcome list_revoked(Context& c);
// trace_command.cpp
Outcome trace(Context& c);
// ask.cpp, answer.cpp
Outcome ask(Context& c);
Outcome answer_requests(Context& c);
// job_commands.cpp
Outcome job_submit(Context& c);
Outcome job_result(Context& c);
Outcome job_show(Context& c);
Outcome job_list(Context& c);
Outcome job_cancel(Context& c);
Outcome job_retry(Context& c);
Outcome job_delete(Context& c);
Outcome job_payload(Context& c);
Outcome job_pause(Context& c);
Outcome job_resume(Context& c);
// ping.cpp, send.cpp, listen.cpp
Outcome ping(Context& c);
Outcome send(Context& c);
Outcome listen(Context& c);
// loadtest_commands.cpp
Outcome loadtest_agents(Context& c);
Outcome loadtest_neighbors(Context& c);
Outcome loadtest_pcap(Context& c);
// loadtest_run.cpp
Outcome loadtest_run(Context& c);
Outcome loadtest_clean(Context& c);
// complete.cpp, help.cpp, man.cpp
Outcome completion(Context& c);
Outcome complete(Context& c);
Outcome show_help(Context& c);
Outcome man(Context& c);

}  // namespace sluice::cli
