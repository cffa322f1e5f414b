// Generates sluice.yaml(5) and the settings of sluice-gateway(8) from the tables, so that they
// always agree with what the reader accepts.
#include "config/schema/man.hpp"

#include <fmt/format.h>

#include "sluice/base/roff.hpp"

namespace sluice::config {
namespace {

void describe_keys(std::string& out, const std::string& prefix, const std::vector<KeyInfo>& keys);

void describe(std::string& out, const std::string& prefix, const KeyInfo& key) {
  const std::string name = prefix + std::string(key.name);
  if (key.kind == KeyInfo::Kind::kSection) {
    out += fmt::format(".SS {}\n{}\n", roff(name), roff(key.help));
    return describe_keys(out, name + ".", key.keys);
  }
  if (key.kind == KeyInfo::Kind::kList) {
    // A nested list stays under the heading of the outer list.
    const std::string_view form =
        prefix.empty() ? ".SS {}\nA list. {}\n" : ".TP\n.B {}\nA list. {}\n";
    out += fmt::format(fmt::runtime(form), roff(name + "[]"), roff(key.help));
    return describe_keys(out, name + "[].", key.keys);
  }
  out += fmt::format(".TP\n.B {}\n{}\n", roff(name), roff(key.help));
  if (!key.details.empty()) out += roff(key.details) + "\n";
  out += ".br\n" + roff(fmt::format("Value: {}.", key.allowed)) + "\n.br\n";
  out +=
      key.fallback.empty() ? "Required.\n" : roff(fmt::format("Default: {}.", key.fallback)) + "\n";
  out +=
      key.change == Change::kLive ? "Takes effect on reload.\n" : "A change requires a restart.\n";
  if (!key.also_restart.empty())
    out += roff(fmt::format("However, {} must be restarted.", key.also_restart)) + "\n";
}

void describe_keys(std::string& out, const std::string& prefix, const std::vector<KeyInfo>& keys) {
  for (const KeyInfo& key : keys)
    describe(out, prefix, key);
}

constexpr std::string_view kHead = R"(.TH SLUICE.YAML 5 "" "Sluice" "File formats"
.SH NAME
sluice.yaml \- configuration of a Sluice router
.SH DESCRIPTION
One YAML file configures both processes of a router, sluice\-dataplane and sluice\-controlplane.
Its usual place is /etc/sluice/sluice.yaml.
Unknown keys, keys given twice and values out of range are rejected, with file, line and column.
.B sluice config check
.I FILE
reports every error in a file,
.B sluice config show
prints the configuration in effect with all defaults, and
.B sluice config reload
applies a changed file.
A reload applies changes of keys that are marked as taking effect on reload, and names the other
changed keys and the process to restart.
.B sluice config set
and
.B sluice config commit
change the file by command.
Numbers can have units, such as 10k, 7d or 25G.
Tags and several documents in one file are not supported.
.SH KEYS
)";

constexpr std::string_view kTail = R"(.SH AGENTS FILES
A very large number of agents is kept in text files, one agent per line.
Columns are separated by blanks; # begins a comment.
.PP
.nf
<name or uuid> <tenant> <endpoint> [capability,capability...]
.fi
.PP
The file of a peer has no column for the endpoint:
.PP
.nf
<name or uuid> <tenant> [capability,capability...]
.fi
.PP
Relative paths start at the directory of the configuration file.
.SH EXAMPLE
.nf
dataplane:
  workers: [2, 3]
ports:
  \- name: agents
    device: 0000:3b:00.0
    addresses: [10.0.0.1/24]
  \- name: core
    device: 0000:3b:00.1
    role: trunk
    addresses: [192.0.2.1/24]
tenants:
  \- id: 1
    name: research
    token\-key\-file: research.key
.fi
.SH SEE ALSO
.BR sluice (1)
.PP
The manual, one topic a page:
/usr/local/share/doc/sluice/manual,
or share/doc/sluice/manual below another prefix.
)";

}  // namespace

std::string man_settings(const KeyInfo& document) {
  std::string out;
  describe_keys(out, {}, document.keys);
  return out;
}

std::string man_page() {
  return fmt::format("{}{}{}", kHead, man_settings(all_keys()), kTail);
}

}  // namespace sluice::config
