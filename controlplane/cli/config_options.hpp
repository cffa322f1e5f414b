// The arguments and options of the commands that change the configuration or add agents: a part of
// the command table (commands.cpp), which alone includes it. Plain constants; any thread.
#pragma once

#include "controlplane/cli/shell/command.hpp"

namespace sluice::cli {

// For every command that adds or deletes something.
inline constexpr Option kIdempotent{
    "idempotent", "", Form::kFlag, Kind::kText,
    "for scripts: succeed with \"nothing changed\" if the state already matches"};
inline constexpr Option kOnlyIdempotent[] = {kIdempotent};

inline constexpr Parameter kSetKey[] = {
    {"KEY", Kind::kConfigKey,
     "a key such as ports.agents.mtu or tenants.research.rate; or one or more KEY=VALUE"},
    {"VALUE", Kind::kConfigValue,
     "the new value; several words form a list; units such as 10k, 2M, 500ms and 2G are allowed; a "
     "map in YAML replaces a whole item",
     true, true}};
inline constexpr Parameter kAddItem[] = {
    {"KEY", Kind::kConfigKey,
     "a list and the name of the new item, such as ports.lab; or a key that holds several values"},
    {"VALUE", Kind::kConfigValue, "keys of the item, such as device=net_tap0; or more values", true,
     true}};
inline constexpr Parameter kDeleteKey[] = {
    {"KEY", Kind::kConfigKey,
     "a key to reset to its default, or an item to delete, such as ports.lab"},
    {"VALUE", Kind::kConfigValue, "for a key with several values: delete only these", true, true}};
inline constexpr Parameter kMovedRule[] = {
    {"KEY", Kind::kConfigKey, "a content rule, such as rules.batch"}};
inline constexpr Option kRulePositionOptions[] = {
    {"before", "RULE", Form::kValue, Kind::kText,
     "put the rule before this one, unless it is earlier already"},
    {"after", "RULE", Form::kValue, Kind::kText,
     "put the rule after this one, unless it is later already"},
    {"first", "", Form::kFlag, Kind::kText, "put the rule before all others"},
    {"last", "", Form::kFlag, Kind::kText, "put the rule after all others"},
    kIdempotent};
inline constexpr Parameter kKeyOrAll[] = {
    {"KEY", Kind::kConfigKey,
     "a key or a part of the configuration; default: the whole configuration", true}};
inline constexpr Parameter kShownKey[] = {
    {"KEY", Kind::kConfigKey,
     "a key or a part of the configuration; default: the whole configuration; secret keys are "
     "masked, so to get a file for 'config apply', copy the router's file, usually "
     "/etc/sluice/sluice.yaml",
     true}};
inline constexpr Parameter kNewFile[] = {
    {"FILE", Kind::kFile,
     "file that contains the whole new configuration; -: standard input; start from a copy of "
     "the router's file, usually /etc/sluice/sluice.yaml, because 'config show' masks secret keys; "
     "to apply the changes of 'config set', use 'sluice config commit' instead"}};
inline constexpr Parameter kCheckedFile[] = {
    {"FILE", Kind::kFile,
     "configuration file to check; -: standard input; the control plane need not be running; "
     "default: the control plane's configuration file",
     true}};
inline constexpr Parameter kRevision[] = {
    {"REVISION", Kind::kNumber, "number in `sluice config history`; default: the previous one",
     true}};
inline constexpr Parameter kRevisionOrAll[] = {
    {"REVISION", Kind::kNumber, "show what a rollback to this revision would change", true}};

inline constexpr Parameter kGatewayValues[] = {
    {"KEY", Kind::kConfigKey,
     "a key from 'sluice gateway show', such as limits.agents; or one or more KEY=VALUE, in which "
     "only commas separate the items of a list"},
    kSetKey[1]};
inline constexpr Parameter kGatewayItems[] = {
    {"KEY", Kind::kConfigKey, "a list such as sign-in.blocked, sign-in.grants or origins"},
    {"VALUE", Kind::kConfigValue,
     "items of the list; for sign-in.grants: claim=NAME has=VALUE call=PATTERNS tools=TOOLS, where "
     "'delete' without call and tools deletes the whole grant",
     true, true}};
inline constexpr Parameter kNewGatewayFile[] = {
    {"FILE", Kind::kFile, "file that contains the whole new gateway.yaml; -: standard input"}};
inline constexpr Parameter kGatewayNames[] = {
    {"KEY", Kind::kConfigKey, "setting to reset, such as limits.agents", false, true}};
inline constexpr Option kGatewayOptions[] = {
    {"file", "FILE", Form::kValue, Kind::kFile,
     "the gateway's configuration; default: gateway.yaml beside the file that SLUICE_CONFIG names, "
     "or /etc/sluice/gateway.yaml"}};
inline constexpr Option kPreview{"dry-run", "", Form::kFlag, Kind::kText,
                                 "show the changes without writing the file"};
inline constexpr Option kGatewayEditOptions[] = {kGatewayOptions[0], kPreview};
inline constexpr Option kGatewayItemOptions[] = {kGatewayOptions[0], kPreview, kIdempotent};

inline constexpr Option kCheckOptions[] = {
    {"seal", "MODE", Form::kValue, Kind::kSeal,
     "also show what would stop working if all tenants used this end-to-end encryption mode: "
     "offered or required"}};

inline constexpr Option kConfirm{
    "confirm", "TIME", Form::kValue, Kind::kDuration,
    "roll the change back after this time unless you run `sluice config confirm`, even if the "
    "change cuts your connection"};
inline constexpr Option kComment{"comment", "TEXT", Form::kValue, Kind::kText,
                                 "reason for the change, shown by `sluice config history`"};
inline constexpr Option kRestart{"restart", "", Form::kFlag, Kind::kText,
                                 "restart the processes that need a restart for the changes to "
                                 "take effect, and print how long forwarding was interrupted"};
inline constexpr Option kCommitOptions[] = {
    kConfirm,
    kComment,
    kRestart,
    {"all", "", Form::kFlag, Kind::kText, "also commit the changes of other users"},
    kIdempotent};
inline constexpr Option kApplyOptions[] = {
    kConfirm,
    kComment,
    kRestart,
    kPreview,
    {"if-revision", "N", Form::kValue, Kind::kNumber,
     "fail unless N is the latest revision in `sluice config history` and the file has not been "
     "edited since; 0: there must be no revision yet"}};
inline constexpr Option kPortSwitchOptions[] = {kConfirm, kComment};
inline constexpr Option kRollbackOptions[] = {kConfirm,
                                              kComment,
                                              kRestart,
                                              {"keys", "", Form::kFlag, Kind::kText,
                                               "roll back even if that makes old tenant keys valid "
                                               "again; needed with api.secrets-need-root"}};
inline constexpr Option kHistoryOptions[] = {
    {"changes", "", Form::kFlag, Kind::kText,
     "with REVISION: show how this revision differs from the previous one instead"}};
inline constexpr Option kMergeOptions[] = {{"overwrite", "", Form::kFlag, Kind::kText,
                                            "if the file and the candidate have changed a key to "
                                            "different values, use the candidate's value"}};

inline constexpr Parameter kNewAgent[] = {
    {"AGENT", Kind::kAgent, "name (organisation/namespace/service/instance) or id of the agent",
     true},
    {"ENDPOINT", Kind::kEndpoint, "address that the agent listens on, such as 10.0.0.5:7601",
     true}};
inline constexpr Option kAddOptions[] = {
    {"tenant", "N", Form::kValue, Kind::kTenant,
     "tenant of the agent; required unless --from is used"},
    {"from", "FILE", Form::kValue, Kind::kFile,
     "text or CSV with agents to add, one per line: name or id, tenant, endpoint, capabilities; -: "
     "standard input"},
    {"capability", "NAME", Form::kRepeated, Kind::kCapability,
     "capability that the agent offers; may be given several times"},
    kIdempotent};

}  // namespace sluice::cli
