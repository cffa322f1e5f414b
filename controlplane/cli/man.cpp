// man (hidden): sluice(1) in roff, made from the command table by the build.
#include <fmt/format.h>

#include "controlplane/cli/shell/context.hpp"
#include "controlplane/cli/shell/guide/guide.hpp"
#include "controlplane/cli/shell/handlers.hpp"
#include "controlplane/cli/shell/help.hpp"
#include "sluice/base/roff.hpp"

namespace sluice::cli {
namespace {

std::string item(std::string_view heading, std::string_view text) {
  return fmt::format(".TP\n.B {}\n{}\n", roff(heading), roff(text));
}

std::string roff_examples(std::string_view topic) {
  std::string text;
  for (const Example& example : examples_of(topic)) {
    // A plain quote would be typeset as a curly one, which the shell does not accept.
    std::string lines;
    for (const char c : roff(example.lines))
      lines += c == '\'' ? std::string("\\(aq") : std::string(1, c);
    text += fmt::format(".PP\n{}:\n.RS 2\n.EX\n{}\n.EE\n.RE\n", roff(example.purpose), lines);
  }
  return text;
}

std::string of_command(const Command& command) {
  std::string text =
      fmt::format(".SS {}\n{}.\n", roff(synopsis(command)), roff(description_of(command)));
  for (const auto& p : command.parameters)
    text += item(p.name, p.help);
  for (const auto& option : command.options)
    text += item(heading_of(option), description_of(option));
  const auto legend = legend_of(name_of(command));
  if (!legend.empty()) text += ".PP\nOutput:\n";
  for (const Term& term : legend)
    text += item(term.names, term.meaning);
  return text + roff_examples(name_of(command));
}

constexpr std::string_view kHead = R"(.TH SLUICE 1 "" "Sluice" "User commands"
.SH NAME
sluice \- set up, configure, inspect and test a Sluice router
.SH SYNOPSIS
.B sluice
.I COMMAND
[arguments] [options]
.SH DESCRIPTION
The commands ask, answer, ping, send, listen, job and selector publish act as an agent, with the
pass from \-\-file or SLUICE_PASS. The commands setup and dev start a router.
The commands config check with a file, store restore, store salvage, store verify with a directory,
store estimate, completion, help and version work without a running router.
Without a file, config check checks the file that the control plane uses and compares it with the
configuration in effect. If no control plane is running, it checks the file that the control plane
would read.
Most other commands talk to the router's control plane on its unix socket.
.PP
Options may appear before or after a command and its arguments.
Counts and rates may end in k, M or G. Times may end in ms, s, m, h or d; a time without a unit is
in seconds. A capability may always be written as @NAME, and \-\-tenant takes a number or a name.
If a name is unknown, similar names are suggested.
.SH COMMANDS
)";

constexpr std::string_view kTail = R"(.SH JSON
With \-\-json every command prints one JSON object. The commands stats and drops with \-\-watch,
trace, and store export without a file print one object per line. Keys are in snake_case and do not
change; new keys may be added.
Ids are text. Keys that end in _ns hold times in nanoseconds.
.SH DAMAGED STORES
The control plane does not open a store whose log or manifest is damaged. If there is a backup, use
store restore. Otherwise store verify \-\-directory lists all damage, and store salvage
copies the rest to a new store and reports what is lost. Move the old directory away and the new one
to its place, then start the control plane. Agents that are missing register again. If the disk
itself cannot be read, first copy the directory with a tool that continues after errors, such as
ddrescue.
.SH REMOVED TENANTS
When a tenant is removed from the configuration, its agents are no longer served, but stay in the
store: store status and store usage show them, store export and store delete take the tenant's
number. The agents come back when the configuration has the tenant again, under the same number and
name. Registered agents return with their remaining lease time; those whose leases have expired do
not come back. Until then no tenant with another name can use the number; store delete frees it.
.SH EXPORTS
store export writes one JSON object per line. The first is
{"format":"sluice\-tenant\-export","version":1,"tenant":N}, the last
{"end":true,"items":N,"sequence":N}; an export without the last line is incomplete.
Each line between them is an item, with "table" and "kind":
"agent" with id, name, origin, endpoint, peer, capabilities, added_ns, lease_s, renewed_ns,
last_request_ns and moves; "departed" for an agent that left within the last minute, with id,
last_request_ns and until_ns; "bytes" with key_hex, value_hex and error for data that is unknown or
damaged.
Agents defined in the configuration are not in the store, and therefore not in an export.
store import reads an export, but leaves out leases and dead letters.
.SH ESTIMATES
store estimate prints a block of configuration. Copy its lines into the sections of the same names,
then check the file with config check. A comment beside each number says what it consists of,
margins included. The more agents register, the longer their leases must be for the router to
answer all renewals. The number of packet buffers comes from \-\-mbufs, for an MTU of at most 2018;
with \-\-ports and \-\-workers the command says when they are too few for the queues. The lines that
begin with # are settings for sysctl. Without these huge pages, route images are loaded only
while 64 MiB of memory stay free beside them. When the kernel's neighbour table is full, the kernel
cannot resolve any further host.
.SH EXIT STATUS
.TP
.B 0
Done.
.TP
.B 1
Failed; the reason is on standard error. The status is also 1 if a route lookup finds no route, a
checked configuration has errors, a fleet does not fit into the given memory, a ping gets no answer,
fewer messages are sent or received than requested, or standard output cannot be written.
.TP
.B 2
Wrong usage.
.SH ENVIRONMENT
.TP
.B SLUICE_CONFIG
the configuration file, and thereby the router, if \-\-config is not given
.TP
.B SLUICE_PASS
the pass of commands that act as an agent, if \-\-file is not given
.TP
.B SLUICE_ROUTERS
the routers of those commands, separated by commas
.TP
.B VISUAL, EDITOR
the editor for config edit
.TP
.B VIRTUAL_ENV
the Python environment for sluice run
.TP
.B XDG_STATE_HOME, HOME
where sluice dev keeps its files without \-\-dir
.TP
.B TMPDIR, XDG_RUNTIME_DIR
where sluice dev creates temporary directories
.TP
.B COLUMNS
the width at which help wraps; default: the terminal's width, or 80
.SH FILES
.TP
.I /etc/sluice/sluice.yaml
the configuration
.TP
.I /run/sluice/api.sock
the control plane's socket
.TP
.I /run/sluice/api\-read.sock
its read\-only socket, which sluice console uses
.TP
.I /var/lib/sluice\-console/secret
the secret of the unit sluice\-console
.SH SEE ALSO
.BR sluice.yaml (5),
.BR sluice\-dataplane (8),
.BR sluice\-controlplane (8)
.PP
The manual, one topic a page:
/usr/local/share/doc/sluice/manual,
or share/doc/sluice/manual below another prefix.
)";

}  // namespace

Outcome man(Context& c) {
  std::string page(kHead);
  for (const auto& command : commands()) {
    if (!command.hidden) page += of_command(command);
  }
  page += ".SH OPTIONS OF ALL COMMANDS\n";
  for (const auto& option : global_options())
    page += item(heading_of(option), option.help);
  page += item("--help", "show how a command is used");
  page += ".SH EXAMPLES\nEach command above has its own examples. These are common tasks.\n";
  page += roff_examples("setup");
  for (const Topic& topic : topics())
    if (find_command(topic.noun, {}) == nullptr) page += roff_examples(topic.noun);
  page += kTail;
  c.print(page);
  return kDone;
}

}  // namespace sluice::cli
