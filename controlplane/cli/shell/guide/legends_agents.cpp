// What the output means, for commands about agents, services, tenants and jobs.
#include "controlplane/cli/shell/guide/guide.hpp"

namespace sluice::cli {
namespace {

constexpr Term kAgentTerms[] = {
    {"AGENT, TENANT", "the agent's name or id, and the number of its tenant"},
    {"ORIGIN",
     "registered: by the agent itself; static: by an operator; peer: it is behind that peer; "
     "standby: it uses this router if its first one fails"},
    {"ENDPOINT, PORT", "its IP address and UDP port, and the router's port that leads there"},
    {"STATE",
     "up: reachable; resolving: waiting for ARP; no route: no IP route leads to the endpoint; "
     "down: the link or the host is down"},
    {"LEASE LEFT", "time until the registration expires, unless a heartbeat renews it"},
    {"CAPABILITIES", "what the agent serves; callers write them as @NAME"}};
constexpr Term kAgentDetailTerms[] = {{"since", "when the agent registered or was added"},
                                      {"moves", "how often its endpoint has changed"},
                                      {"can encrypt", "whether it supports end-to-end encryption"}};
constexpr Term kPassTerms[] = {
    {"id", "identifies the pass in logs and in 'sluice revoke'"},
    {"may offer, may call",
     "capabilities that the service may serve and call; without the second line, it may call "
     "everything that its tenant may"},
    {"may subscribe", "selectors to which it may subscribe"},
    {"highest weight", "the largest load-balancing weight that a replica may claim"},
    {"instances", "how many agents may use the pass at the same time"},
    {"key", "id of the tenant key that signed the pass"},
    {"may act for", "services whose users it may name in calls, without proof that they asked"}};
constexpr Term kPassListTerms[] = {
    {"ID", "identifies the pass in logs and in 'sluice revoke'"},
    {"TENANT, SERVICE", "to whom the pass was issued"},
    {"AGENTS",
     "agents that are registered here with the pass; unused passes are not listed, so read their "
     "files with 'sluice pass show'"},
    {"KEY", "id of the tenant key that signed the pass"},
    {"EXPIRES", "when the pass stops working; see 'sluice pass renew'"}};
constexpr Term kRevokedTerms[] = {
    {"TENANT, KIND, WHAT", "the revoked pass, agent or pattern, and its tenant"},
    {"STATE", "revoked, or undone"},
    {"SINCE, BY", "when and by whom that state was set"},
    {"KEPT UNTIL", "when the record expires; -: never"}};
constexpr Term kServiceTerms[] = {
    {"SERVICE, TENANT", "the called capability or agent name, and the callers' tenant"},
    {"HEALTH",
     "good; idle: no recent calls; degraded: a replica fails, hangs or is slow; failing: too many "
     "errors; missing: called, but no replica is reachable; affected: a service that it calls is "
     "unhealthy"},
    {"REPLICAS", "agents that serve it, on all routers"},
    {"CALLS/S", "calls per second; the figures cover the last minute"},
    {"FAILED", "share of the calls that failed for any reason"},
    {"ERRORS",
     "share that failed through the service's fault, which excludes denied calls and 4xx codes"},
    {"P50, P99", "median and 99th percentile of a call's duration"}};
constexpr Term kServiceListTerms[] = {{"WAITED P99",
                                       "99th percentile of the time until a replica accepted a "
                                       "call; it rises when all replicas are busy"},
                                      {"CALLERS", "the services that call it"}};
constexpr Term kServiceDetailTerms[] = {
    {"waited, latency", "time until a replica accepted a call, and until the call finished"},
    {"CALLER, TOOL", "a calling service, and a called MCP tool"},
    {"CALLS, TOTAL", "calls in the last minute, and since counting began"},
    {"REPLICA, ROUTER", "a serving agent, and where it is registered"},
    {"SHARE", "the replica's share of the calls"},
    {"HANDLER FAILURES", "failed handlers of one-way messages, which senders do not see"},
    {"ABANDONED", "calls that callers cancelled after waiting a second or more"},
    {"OPEN", "calls that the replica is working on"},
    {"LATENCY", "typical duration of a call to the replica"},
    {"NOTE", "what is wrong with the replica"},
    {"REPORTED, ERROR", "time and kind of a recent failure"},
    {"CODE, TEXT, TRACE", "its error code, message and trace id"}};
constexpr Term kCapabilityTerms[] = {
    {"ADDRESS", "a capability, pattern or expression"},
    {"AGENTS, REACHABLE", "its replicas at this router, and how many are reachable"},
    {"ELSEWHERE", "its replicas at other routers"},
    {"POLICY",
     "turn: round robin; hash: sticky by routing key; least: the less busy of two replicas; range: "
     "by ranges of routing keys"},
    {"TENANT", "the senders to which the policy applies; all does not give other tenants access"},
    {"CHOSEN BY",
     "who set the policy: the configuration, a command, an agent or another router; -: nobody, so "
     "it is the default"}};
constexpr Term kCapabilityDetailTerms[] = {
    {"replicas", "agents that serve the address, here and at other routers"},
    {"policy", "a load-balancing policy that was set, and who set it"},
    {"balancing",
     "the policy in effect for a tenant's messages, and the local replicas and other routers among "
     "which it chooses"}};
constexpr Term kSlotTerms[] = {
    {"turn, hash, least, range",
     "round robin, sticky by routing key, the less busy of two replicas, or by ranges of routing "
     "keys"},
    {"slots", "entries of the load-balancing table, which the replicas share by weight"}};
constexpr Term kReplicaTerms[] = {
    {"REPLICA, TENANT", "a serving agent or another router with replicas, and its tenant"},
    {"SHARE", "the share of new messages that the policy assigns to it"},
    {"ENDPOINT", "its IP address and UDP port"},
    {"STATE", "usable, or why it gets no messages"}};
constexpr Term kReplicaChoiceTerms[] = {
    {"chosen, without it",
     "with --key: the replica for that key, and the one that would take over"}};
constexpr Term kReplicaLoadTerms[] = {
    {"WEIGHT", "its load-balancing weight, relative to the others"},
    {"LOAD", "the load that it last reported, from 0 (idle) to 255"}};
constexpr Term kTenantTerms[] = {
    {"TENANT, NAME", "the tenant's number and name; --tenant accepts both"}};
constexpr Term kTenantListTerms[] = {
    {"AGENTS", "the number of its agents"},
    {"RATE, BURST",
     "its limit in messages per second, and how many may arrive at once; -: no limit is set"},
    {"KEY", "whether it has a signing key, which its agents need to register"},
    {"ENCRYPTION",
     "the setting 'seal'; off: plaintext; offered: encrypted if both agents support it; required: "
     "always encrypted; readable: only authenticated, so that rules can read payloads"},
    {"CANNOT ENCRYPT", "agents that would be cut off if encryption were required"},
    {"MAY ADDRESS", "the tenants that its agents may call"}};
constexpr Term kTenantLimitTerms[] = {
    {"LIMIT",
     "the limited resource; 'sluice config help tenants' and 'sluice config help limits' describe "
     "the settings"},
    {"USED, OF, SHARE", "current usage, the limit, and the percentage used"}};
constexpr Term kRuleTerms[] = {
    {"RULE, TENANT", "the rule's name, and the tenant whose messages it checks"},
    {"ACTION", "what happens to a matching message"},
    {"MATCHED", "the number of matching messages"}};
constexpr Term kRuleListTerms[] = {
    {"BYTES", "the total size of the matching messages"},
    {"PATTERN", "the regular expression that is searched for in payloads"}};
constexpr Term kRuleTestTerms[] = {
    {"FIRST FRAME, ITS PAYLOAD", "number and content of the first matching frame in the capture"}};
constexpr Term kRuleCheckTerms[] = {
    {"TENANT, RULES", "a tenant, and the number of its rules"},
    {"CYCLES PER MESSAGE", "their cost in CPU cycles, which limits.rule-cycles limits"},
    {"COMPILED, IN", "the size of the compiled rules, and the time to compile them"}};
constexpr Term kSubscriberTerms[] = {
    {"AGENT, TENANT", "the subscriber, and the number of its tenant"}};
constexpr Term kSelectorTerms[] = {
    {"ADDED BY", "whether the agent subscribed itself, or a command did"},
    {"SELECTOR", "the field and value that a record must have"}};
constexpr Term kAffectedTerms[] = {{"STATE", "whether the subscriber is reachable"},
                                   {"ROUTER", "where it is registered; -: at this router"}};
constexpr Term kDeadLetterTerms[] = {
    {"NUMBER", "identifies the message in 'dead show', 'dead replay' and 'dead delete'"},
    {"TIME, REASON", "when and why it was dropped; 'dead show' explains the reason"},
    {"TENANT, FROM, TO", "its tenant, sender and destination"},
    {"BYTES", "the size of its payload"}};
constexpr Term kDeadDetailTerms[] = {
    {"undelivered", "when and why the router dropped the message"},
    {"sequence, type", "the sender's message number, and the application's message type"},
    {"class", "the traffic class; 7 is the highest"},
    {"lifetime, hop limit", "how long, and through how many routers, it may travel"}};
constexpr Term kJobTerms[] = {
    {"ID", "identifies the job in the other job commands"},
    {"STATE", "waiting, running, done, failed or cancelled"},
    {"TO, SUBMITTER", "its destination, and the service that submitted it"},
    {"USER", "the user for whom it was submitted"},
    {"ATTEMPTS", "how often it has been tried"},
    {"DUE", "the earliest time of its next attempt"},
    {"LAST ERROR", "why its latest attempt failed"},
    {"KEY", "its idempotency key"},
    {"BECAUSE", "why it is still waiting"}};
constexpr Term kAttemptTerms[] = {
    {"expires", "when the job fails if it is still open"},
    {"ATTEMPT, STARTED, ENDED", "the number and times of an attempt"},
    {"WORKER, OUTCOME", "the replica that ran the attempt, and the result"}};

constexpr Legend kAgentLegends[] = {
    {"agent list, agent resolve, agent show, agent add", kAgentTerms},
    {"agent show", kAgentDetailTerms},
    {"pass show, pass create", kPassTerms},
    {"pass list", kPassListTerms},
    {"revoked", kRevokedTerms},
    {"service list, service show", kServiceTerms},
    {"service list", kServiceListTerms},
    {"service show", kServiceDetailTerms},
    {"capability list, capability add", kCapabilityTerms},
    {"capability show", kCapabilityDetailTerms},
    {"capability show, capability explain, capability members", kSlotTerms},
    {"capability explain, capability members", kReplicaTerms},
    {"capability explain", kReplicaChoiceTerms},
    {"capability members", kReplicaLoadTerms},
    {"tenant list, tenant limits, store usage", kTenantTerms},
    {"tenant list", kTenantListTerms},
    {"tenant limits", kTenantLimitTerms},
    {"rule list, rule test", kRuleTerms},
    {"rule list", kRuleListTerms},
    {"rule test", kRuleTestTerms},
    {"rule check", kRuleCheckTerms},
    {"selector list, selector affected", kSubscriberTerms},
    {"selector list", kSelectorTerms},
    {"selector affected", kAffectedTerms},
    {"dead list", kDeadLetterTerms},
    {"dead show", kDeadDetailTerms},
    {"job list, job show", kJobTerms},
    {"job show", kAttemptTerms},
};

}  // namespace

std::span<const Legend> agent_legends() noexcept {
  return kAgentLegends;
}

}  // namespace sluice::cli
