// The configuration of one router as typed values, read by both processes and by the `sluice`
// command. Every value here is checked and in effect: defaults that depend on other values (a
// port's workers, the API socket, ...) are already filled in. The table in config/schema/table.hpp
// defines each key: its meaning, its range, and whether it can change while running. `config show`
// and the manual page are generated from that table. Plain values; any thread. No function here
// throws; invalid input results in an Error or in Diagnostics.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sluice/agent/seal.hpp"
#include "sluice/base/ids.hpp"
#include "sluice/base/result.hpp"
#include "sluice/link/rule_messages.hpp"
#include "sluice/wire/inet.hpp"

namespace sluice::config {

inline constexpr std::string_view kDefaultPath = "/etc/sluice/sluice.yaml";

enum class IdlePolicy : std::uint8_t { kPoll, kAdaptive };
enum class HugePages : std::uint8_t { kAuto, kOn, kOff };
enum class PortRole : std::uint8_t { kEdge, kTrunk };
enum class BondMode : std::uint8_t { kLacp, kActiveBackup };
enum class LacpRate : std::uint8_t { kFast, kSlow };
enum class Fec : std::uint8_t { kDefault, kAuto, kOff, kBaseR, kRs };
enum class Pause : std::uint8_t { kDefault, kOff, kRx, kTx, kOn };
enum class Offload : std::uint8_t { kAuto, kOff, kOn };
enum class StoreSync : std::uint8_t { kEach, kInterval, kNever };
enum class ClusterProfile : std::uint8_t { kLan, kWan, kLocal };
// How one member of a capability is chosen for a message, and which members are preferred.
enum class CapabilityPolicy : std::uint8_t { kTurn, kHash, kLeast, kRange };
enum class CapabilityPlace : std::uint8_t { kLocal, kZone };
enum class LogLevel : std::uint8_t { kTrace, kDebug, kInfo, kWarn, kError };
using link::RuleAction;

// An address of a host interface with its prefix length, such as "10.77.1.1/24".
struct Prefix {
  IpAddress address;
  std::uint8_t length = 0;  // prefix length in bits: up to 32 (IPv4) or 128 (IPv6)

  friend bool operator==(const Prefix&, const Prefix&) = default;
};

struct Router {
  std::string name;  // default: the host's name
  std::string run_dir = "/run/sluice";
  std::string state_dir = "/var/lib/sluice";
  std::uint16_t message_port = 7600;  // UDP
  // Addresses that destination NAT turns into those of the ports.
  std::vector<IpAddress> public_addresses;
  // Addresses that belong to no port and are reached over every port, besides those on `lo`.
  std::vector<IpAddress> service_addresses;
  std::vector<IpAddress> gateways;  // next hops of the default routes; several share the messages
  bool kernel = true;               // false: local ports only, without host interfaces or privilege

  friend bool operator==(const Router&, const Router&) = default;
};

inline constexpr std::uint32_t kMaxMbufs = 16'777'216;
inline constexpr std::uint32_t kMaxDefaultHold = 65536;

// Records which sizes were computed from `auto` (config/load/memory_need.hpp). Configurations with
// the same values are equal, wherever those values came from.
struct AutomaticSizes {
  bool memory_mb = false;
  bool mbufs = false;

  friend bool operator==(const AutomaticSizes&, const AutomaticSizes&) { return true; }
};

struct Dataplane {
  std::vector<std::uint32_t> workers;         // one core each, never empty
  std::optional<std::uint32_t> manager_core;  // nullopt: any core but the workers'
  IdlePolicy idle = IdlePolicy::kAdaptive;
  std::uint32_t idle_after_us = 1000;  // idle time before a worker starts to sleep
  std::uint32_t idle_sleep_us = 500;   // longest sleep if a queue cannot wake the worker
  HugePages huge_pages = HugePages::kAuto;
  std::uint32_t memory_mb = 512;  // on each NUMA node in use
  std::uint32_t mbufs = 32768;    // on each NUMA node in use
  AutomaticSizes automatic;
  std::uint32_t routes = 131072;
  std::uint32_t adjacencies = 65536;
  std::uint32_t groups = 4096;
  std::uint32_t members = 131072;  // of groups
  std::uint32_t group_memory_mb = 256;
  std::uint32_t burst = 32;
  std::vector<std::string> eal_args;

  friend bool operator==(const Dataplane&, const Dataplane&) = default;
};

// Hosts whose link address is configured, so that it need not be resolved.
struct Neighbors {
  Prefix hosts;
  MacAddress mac{};

  friend bool operator==(const Neighbors&, const Neighbors&) = default;
};

struct Port {
  std::string name;
  std::string device;  // DPDK device arguments
  PortRole role = PortRole::kEdge;
  bool routers = false;  // other routers are reached through this port; always true on trunks
  std::optional<std::uint32_t> rx_queues;  // nullopt: one for each worker that serves the port
  std::uint32_t descriptors = 1024;        // of each queue
  std::uint32_t mtu = 1500;
  std::uint32_t vlan = 0;      // 0: untagged
  std::string host_interface;  // default: "sl-" and the port's name
  std::vector<Prefix> addresses;
  bool source_guard = true;            // default: true on edge ports, false on trunks
  std::vector<std::uint32_t> workers;  // cores, out of dataplane.workers; default: all
  std::vector<Neighbors> neighbors;
  std::string latency_probes_to;  // name of a port; empty: probes are not passed on

  std::vector<std::string> members;  // the devices of a bond, which has no `device`
  BondMode bond = BondMode::kLacp;
  LacpRate lacp_rate = LacpRate::kFast;

  bool gateway = false;  // a local port for sluice-gateway, and for no other program

  bool enabled = true;
  std::optional<std::uint32_t> speed_mbps;  // nullopt: negotiated
  Fec fec = Fec::kDefault;
  Pause pause = Pause::kDefault;
  Offload segmentation_offload = Offload::kAuto;
  Offload early_discard = Offload::kAuto;

  std::uint32_t queue_count() const noexcept {
    return rx_queues.value_or(static_cast<std::uint32_t>(workers.size()));
  }
  friend bool operator==(const Port&, const Port&) = default;
};

// A route that the control plane keeps in the kernel's table.
struct StaticRoute {
  Prefix to;
  std::vector<IpAddress> via;  // several next hops share the messages
  std::string port;            // empty: the port in whose subnet each next hop is

  friend bool operator==(const StaticRoute&, const StaticRoute&) = default;
};

struct Hold {
  std::uint32_t per_id = 8;
  std::uint32_t total = 8192;  // the default follows dataplane.mbufs if that is a number
  std::uint32_t time_ms = 500;

  friend bool operator==(const Hold&, const Hold&) = default;
};

// Limits per second for the whole router; 0 allows nothing.
struct Limits {
  std::uint32_t notices_per_second = 10000;
  std::uint32_t punts_per_second = 10000;        // default: follows store.agents
  std::uint32_t heartbeats_per_second = 100000;  // default: follows store.agents
  std::uint32_t discoveries_per_second = 10000;
  std::uint32_t negative_cache_ms = 1000;
  std::uint32_t copies = 1024;       // of one message to all members of a capability
  std::uint32_t rule_cycles = 1000;  // of one message, for the content rules of a tenant
  // Of the tables for groups: kept for the tenants in equal parts.
  std::uint32_t reserved_percent = 25;

  friend bool operator==(const Limits&, const Limits&) = default;
};

// Another tenant whose agents a tenant may address.
struct Allowed {
  std::uint16_t tenant = 0;
  // Names and patterns of the capabilities for which its agents are members. nullopt: all; the
  // entry was a plain number.
  std::optional<std::vector<std::string>> capabilities = std::nullopt;

  friend bool operator==(const Allowed&, const Allowed&) = default;
};

struct Tenant {
  std::uint16_t id = 0;
  std::string name;
  std::string token_key;  // the raw bytes; from token-key or token-key-file; empty: none
  std::string token_key_file;
  std::vector<Allowed> allow;
  std::uint32_t rate = 0;          // messages per second, 0: no limit
  std::uint32_t burst = 0;         // messages; 0 only without a rate
  std::uint32_t dead_letters = 0;  // messages, 0: none are kept
  std::uint32_t dead_letters_mb = 16;
  std::uint32_t addresses = 10000;      // expressions and patterns in use at a time
  std::uint32_t selectors = 1'000'000;  // most selectors of all its agents together
  std::uint32_t agents = 0;             // the most at this router; 0: no limit of its own
  std::vector<std::string> names;       // patterns of its agents' names; empty: any that nobody has
  std::string previous_token_key;       // is accepted, but issues nothing
  std::string previous_token_key_file;
  bool tokens = true;  // false: only passes are accepted
  Seal seal = Seal::kOff;
  bool seal_readable = false;  // sealed payloads are proven, but not encrypted
  // Not a setting: with `seal: offered`, a rule with a payload pattern has the same effect.
  bool readable_for_rules = false;
  bool jobs = false;  // sluice-jobs may store calls, and make them as any service of the tenant.

  bool has_readable_payloads() const noexcept { return seal_readable || readable_for_rules; }

  friend bool operator==(const Tenant&, const Tenant&) = default;
};

// A capability, pattern or expression that messages are addressed to, and how one of its members is
// chosen.
struct Capability {
  std::string address;                  // a name, pattern or expression
  std::optional<std::uint32_t> tenant;  // nullopt: all
  CapabilityPolicy policy = CapabilityPolicy::kTurn;
  std::vector<CapabilityPlace> prefer;  // members that are preferred to all others
  std::uint32_t drain_s = 30;
  std::uint32_t error_percent = 10;
  std::uint32_t slow_factor = 4;
  bool circuit_breaker = false;
  // Not a setting: false if the entry gives only thresholds, and so leaves the policy to others.
  bool sets_policy = true;

  friend bool operator==(const Capability&, const Capability&) = default;
};

// Maximum number of capabilities of an agent, whether it is configured or registers itself.
inline constexpr std::size_t kMaxCapabilitiesOfAgent = 32;

// An agent that is defined in the configuration. The agents of a peer have no endpoint in this
// router's configuration, because only the peer needs to know it.
struct StaticAgent {
  Id id;
  std::string name;  // empty if the configuration gives only the id
  std::uint16_t tenant = 0;
  Endpoint endpoint;
  std::vector<std::string> capabilities;

  friend bool operator==(const StaticAgent&, const StaticAgent&) = default;
};

// The agents of an agents file, stored as the checked text of the file, because one StaticAgent per
// agent could need more memory than the machine has. The text can be released once the agents have
// been processed; the object can still be compared with the object of another file. Copies share
// the text. Any thread.
class FileAgents {
 public:
  FileAgents() = default;
  FileAgents(std::string text, bool with_endpoints, std::uint64_t agents);

  std::uint64_t size() const noexcept { return agents_; }
  bool empty() const noexcept { return agents_ == 0; }
  // Calls `take` for each agent in the order of the file, until it returns false. The agent is
  // valid only during the call. Does nothing after release().
  void for_each(const std::function<bool(const StaticAgent&)>& take) const;
  // Like for_each(), but returns the text's memory to the system piece by piece. Afterwards, the
  // text no longer exists, not even for copies that share it.
  void consume(const std::function<bool(const StaticAgent&)>& take);
  void release() noexcept { text_.reset(); }
  std::string_view text() const noexcept { return text_ ? std::string_view(*text_) : ""; }

  friend bool operator==(const FileAgents& a, const FileAgents& b) noexcept {
    return a.agents_ == b.agents_ && a.digest_ == b.digest_;
  }

 private:
  bool visit(std::string_view text, const std::function<bool(const StaticAgent&)>& take) const;

  std::shared_ptr<const std::string> text_;
  bool with_endpoints_ = false;
  std::uint64_t agents_ = 0;
  Id digest_;  // hash of the whole text, computed like the id of a name
};

struct Peer {
  std::string name;
  Endpoint address;  // receives messages for its agents; default port: router.message-port
  std::vector<StaticAgent> agents;
  std::string agents_file;
  FileAgents file_agents;  // content of agents_file

  friend bool operator==(const Peer&, const Peer&) = default;
};

// A rule about the payload of a tenant's messages, or about their senders and destinations.
struct ContentRule {
  std::string name;
  std::uint16_t tenant = 0;
  std::string match;  // a regular expression; at most one of match and literal is set
  std::string literal;
  std::uint32_t bytes = 64;
  std::vector<std::string> from;  // names of agents, with * for one part; or ids; empty: all
  std::vector<std::string> to;    // the same, or @ and the name of a capability
  RuleAction action = RuleAction::kDrop;
  std::uint32_t traffic_class = 0;  // kClass
  std::uint32_t rate = 0;           // kLimit: messages per second
  std::uint32_t burst = 0;
  std::string address;      // kSteer, kMirror: name of a capability
  std::uint32_t every = 1;  // kMirror
  bool unreadable = false;  // instead of a pattern: the payload is compressed or encrypted

  friend bool operator==(const ContentRule&, const ContentRule&) = default;
};

struct Leases {
  std::uint32_t default_s = 30;
  std::uint32_t min_s = 5;
  std::uint32_t max_s = 3600;
  std::uint32_t grace_s = 10;
  std::uint32_t restart_grace_s = 30;
  std::uint32_t ticket_s = 3600;  // 0: no short heartbeats

  friend bool operator==(const Leases&, const Leases&) = default;
};

struct Registration {
  bool require_token = true;

  friend bool operator==(const Registration&, const Registration&) = default;
};

// Data that must survive a restart: registered agents, and what was added with a command.
struct Store {
  static constexpr std::uint32_t kMaxPasses = 1'000'000;

  std::string directory;  // default: <state-dir>/store
  StoreSync fsync = StoreSync::kEach;
  std::uint32_t fsync_interval_ms = 10;
  std::uint32_t lanes = 4;
  std::uint32_t overlay_mb = 64;
  std::uint32_t workers = 1;
  std::uint32_t rate_mb = 64;     // per second; 0: no limit
  std::uint32_t agents = 131071;  // default: dataplane.routes - 1
  std::uint32_t passes = 10'000;
  bool base = true;
  std::uint32_t base_delta_max = 0;  // default: 100 000, at most half of dataplane.routes
  std::uint32_t base_interval_s = 30;

  friend bool operator==(const Store&, const Store&) = default;
};

// Discovery of the other routers by the memberlist protocol. Settings without a value come from the
// profile.
struct Cluster {
  std::optional<Endpoint> bind;       // nullopt: off; TCP and UDP
  std::optional<Endpoint> advertise;  // nullopt: determined at start
  std::vector<std::string> join;      // host or host:port
  std::string label;
  bool encryption = true;
  std::string keys_file;  // default: <state-dir>/cluster.keys
  bool verify_incoming = true;
  bool verify_outgoing = true;
  bool compression = true;
  std::uint32_t sync_port = 7601;     // TCP, at the address in bind; 0: agents are not exchanged
  std::uint32_t dead_after_ms = 120;  // 0: the dataplane does not check whether routers answer
  std::string zone;
  ClusterProfile profile = ClusterProfile::kLan;
  std::optional<std::uint32_t> probe_interval_ms;
  std::optional<std::uint32_t> probe_timeout_ms;
  std::optional<std::uint32_t> indirect_checks;
  std::optional<std::uint32_t> suspicion_mult;
  std::optional<std::uint32_t> retransmit_mult;
  std::optional<std::uint32_t> gossip_interval_ms;
  std::optional<std::uint32_t> gossip_nodes;
  std::optional<std::uint32_t> gossip_to_dead_s;
  std::optional<std::uint32_t> push_pull_interval_s;
  std::optional<std::uint32_t> tcp_timeout_ms;

  friend bool operator==(const Cluster&, const Cluster&) = default;
};

// The control plane passes these settings to sluice-jobs, which cannot read the configuration.
struct Jobs {
  std::string directory = "/var/lib/sluice-jobs";
  std::string database_file;  // has a PostgreSQL URL; empty: SQLite
  std::uint32_t service_jobs = 100'000;
  std::uint32_t service_mb = 1024;
  std::uint32_t tenant_mb = 4096;
  std::uint32_t min_free_mb = 1024;
  std::uint32_t keep_done_s = 86'400;
  std::uint32_t keep_failed_s = 14 * 86'400;

  friend bool operator==(const Jobs&, const Jobs&) = default;
};

struct Api {
  std::string socket;  // default: <run-dir>/api.sock
  std::string group;   // empty: only root
  bool secrets_need_root = false;

  friend bool operator==(const Api&, const Api&) = default;
};

struct Metrics {
  // The TCP endpoint of the metrics; nullopt: no metrics.
  std::optional<Endpoint> listen = Endpoint{IpAddress::v4(Big32(std::uint32_t{0x7f000001})), 9464};
  bool error_texts = false;

  friend bool operator==(const Metrics&, const Metrics&) = default;
};

struct Log {
  LogLevel level = LogLevel::kInfo;
  std::string file;  // empty: standard error

  friend bool operator==(const Log&, const Log&) = default;
};

struct Config {
  Router router;
  Dataplane dataplane;
  std::vector<Port> ports;
  std::vector<StaticRoute> routes;
  Hold hold;
  Limits limits;
  std::vector<Tenant> tenants;
  std::vector<Capability> capabilities;
  std::vector<StaticAgent> agents;
  std::string agents_file;
  FileAgents file_agents;  // content of agents_file
  std::vector<Peer> peers;
  std::vector<ContentRule> rules;
  std::string rules_file;
  std::vector<ContentRule> file_rules;  // content of rules_file; they come after `rules`
  Leases leases;
  Registration registration;
  Store store;
  Cluster cluster;
  Api api;
  Metrics metrics;
  Log log;
  Jobs jobs;

  friend bool operator==(const Config&, const Config&) = default;
};

// Number of agents in all lists and files.
std::uint64_t agents_in(const Config& config);
// Frees the texts of all agents files. Call it once their agents have been processed.
void release_files(Config& config);
// The router's own id, derived from the name "router/<router.name>".
Id router_id(const Config& config);
// The socket on which the dataplane listens for the control plane: <run-dir>/dataplane.sock.
std::string link_socket(const Config& config);

std::string_view to_string(IdlePolicy value) noexcept;
std::string_view to_string(HugePages value) noexcept;
std::string_view to_string(PortRole value) noexcept;
std::string_view to_string(BondMode value) noexcept;
std::string_view to_string(LacpRate value) noexcept;
std::string_view to_string(Fec value) noexcept;
std::string_view to_string(Pause value) noexcept;
std::string_view to_string(Offload value) noexcept;
std::string_view to_string(StoreSync value) noexcept;
std::string_view to_string(ClusterProfile value) noexcept;
std::string_view to_string(CapabilityPolicy value) noexcept;
std::string_view to_string(CapabilityPlace value) noexcept;
std::string_view to_string(LogLevel value) noexcept;
std::string_view to_string(RuleAction value) noexcept;
std::string to_string(const Prefix& prefix);

// An error or a warning about a place in a file. Line and column count from 1; 0 means the file as
// a whole.
struct Diagnostic {
  std::string file;
  std::uint32_t line = 0;
  std::uint32_t column = 0;
  std::string key;  // "ports[0].mtu"; empty for syntax errors in the YAML
  std::string message;
};
// "file:line:column: key: message"
std::string to_string(const Diagnostic& diagnostic);

inline constexpr std::size_t kMaxDiagnostics = 10'000;  // further ones are only counted
inline constexpr std::size_t kMaxInError = 20;  // diagnostics in one Error, which a daemon logs
inline constexpr std::size_t kMaxFileBytes = 16U << 20;

// Whether to read the files that the configuration names (agents-file, token-key-file), and to
// check what the control plane needs on this machine. The dataplane uses kSkip, because it needs
// neither and the files may be large. kStart also checks that this user can create and write the
// directories, as the control plane must at startup.
enum class Files : std::uint8_t { kSkip, kRead, kStart };

struct Checked {
  Config config;                        // valid only if ok()
  std::vector<Diagnostic> diagnostics;  // in the order of the file
  std::size_t more = 0;                 // number of errors beyond kMaxDiagnostics
  // Problems that do not prevent a start, such as secrets that other users can read. At most
  // kMaxDiagnostics.
  std::vector<Diagnostic> warnings;

  bool ok() const noexcept { return diagnostics.empty(); }
};

// Reports every error in a configuration. Relative paths in the configuration are relative to the
// directory of the configuration file.
Checked check(const std::string& path, Files files = Files::kRead);
Checked check_text(std::string_view text, const std::string& filename, Files files = Files::kSkip);

// Returns the configuration, or one Error whose message contains the first kMaxInError diagnostics,
// one per line. load() and parse() do the same for a file and for a text.
Result<Config> as_result(Checked checked);
Result<Config> load(const std::string& path, Files files = Files::kRead);
Result<Config> parse(std::string_view text, const std::string& filename,
                     Files files = Files::kSkip);

// When a changed value takes effect: at the next start of the process, or at once on reload.
enum class Change : std::uint8_t { kBoot, kLive };

struct Difference {
  // For example "dataplane.burst" or "ports[0].device". For a list that is replaced as a whole,
  // only the name of the list, such as "agents".
  std::string key;
  Change change = Change::kBoot;
  std::string restart;  // process to restart, "sluice-dataplane"; empty if live
};
std::vector<Difference> diff(const Config& before, const Config& after);

// The whole configuration in effect, including defaults. Secrets are shown as "***".
std::string show_yaml(const Config& config);
std::string show_json(const Config& config);
// The manual page sluice.yaml(5) in roff, generated from the table.
std::string man_page();

}  // namespace sluice::config
