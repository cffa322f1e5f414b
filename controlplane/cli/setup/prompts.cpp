// The prompts of `sluice setup` on a terminal.
#include <fmt/format.h>

#include "config/schema/value.hpp"
#include "controlplane/cli/setup/wishes.hpp"
#include "sluice/base/text.hpp"

namespace sluice::cli::setup {
namespace {

constexpr std::string_view kNoAnswer = "none";

class Interview {
 public:
  Interview(const Cards& cards, const Ask& ask, Wishes& wishes)
      : cards_(cards), ask_(ask), wishes_(wishes) {}

  Status run() {
    while (ask_port()) {
    }
    wishes_.local = true;
    if (lacks_iommu_ && !wishes_.kernel_driver && !wishes_.no_iommu && !wishes_.boot_loader)
      ask_way();
    if (!wishes_.ports.empty() && wishes_.default_next_hops.empty()) ask_next_hop();
    if (wishes_.tenant.empty()) {
      wishes_.tenant = answer("Name of the first tenant", "main", [](const std::string& name) {
        return must(config::kPlainName.ok(name), config::kPlainName.allowed);
      });
    }
    if (ended_)
      return fail(ErrorCode::kUnavailable, "the prompt got no answer; nothing was changed");
    return {};
  }

 private:
  using Objection = std::function<std::string(const std::string& answer)>;  // empty: none

  static std::string must(bool is_so, std::string_view what) {
    return is_so ? std::string() : fmt::format("It must be {}", what);
  }

  std::string answer(const std::string& label, std::string_view usual, const Objection& object) {
    const auto prompt = label + (usual.empty() ? ": " : fmt::format(" [{}]: ", usual));
    for (std::string objection; !ended_;) {
      const auto line = ask_(objection + prompt);
      ended_ = !line;
      if (!line) break;
      std::string text(trimmed(*line).empty() ? usual : trimmed(*line));
      objection = object(text);
      if (objection.empty()) return text;
      objection = printable(objection) + ".\n";
    }
    return std::string(kNoAnswer);
  }

  std::string object_to_cards(const std::string& text) {
    if (text == kNoAnswer) return {};
    for (const auto& name : split(text, '+')) {
      const Card* card = find_card(cards_, name);
      if (card == nullptr) return fmt::format("There is no NIC '{}'", name);
      if (!card->synthetic.empty())
        return fmt::format("{} {}; choose that interface", name, card->obstacle);
      if (has(chosen_, card->name)) return name + " already has a port";
      if (card->uses.empty() || has(wishes_.forced, card->name)) continue;
      const auto again = ask_(printable(
          fmt::format("{} {}. To use it anyway, type its name again: ", name, state_of(*card))));
      if (!again || trimmed(*again) != name) return name + " was skipped";
      wishes_.forced.push_back(card->name);
    }
    return {};
  }

  // The first free card, preferably one with a link.
  std::string usual_card() const {
    const Card* best = nullptr;
    for (const Card& card : cards_) {
      if (!card.is_free()) continue;
      if (best == nullptr || (card.link == Link::kUp && best->link != Link::kUp)) best = &card;
    }
    return best == nullptr ? std::string(kNoAnswer) : best->name;
  }

  bool ask_port() {
    const bool first = wishes_.ports.empty();
    const auto cards =
        answer(first ? "NIC for a port (A+B: a bond; none: only for programs on this host)"
                     : "NIC for another port",
               first ? usual_card() : std::string(kNoAnswer),
               [this](const std::string& text) { return object_to_cards(text); });
    if (cards == kNoAnswer) return false;
    for (const auto& name : split(cards, '+')) {
      const Card& card = *find_card(cards_, name);
      chosen_.push_back(card.name);
      lacks_iommu_ = lacks_iommu_ || (card.pci && card.needs_vfio() && !card.pci->iommu_group);
      requires_iommu_ = requires_iommu_ || card.lacks_required_iommu;
    }
    const auto name = answer("Name of the port",
                             first ? "agents" : fmt::format("port{}", wishes_.ports.size() + 1),
                             [](const std::string& text) {
                               return must(config::kPortName.ok(text), config::kPortName.allowed);
                             });
    answer("The router's address on this port, such as 10.0.0.1/24", "",
           [&](const std::string& text) {
             auto port = parse_port(fmt::format("{}={},{}", name, cards, text));
             const bool is_valid =
                 port && std::ranges::all_of(port->addresses, [](const auto& address) {
                   return parse_ip(split(address, '/')[0]).has_value();
                 });
             if (is_valid) wishes_.ports.push_back(std::move(*port));
             return must(is_valid, "an address with a prefix length");
           });
    return !ended_;
  }

  void ask_way() {
    std::string ways =
        "This machine has no enabled IOMMU.\n"
        "  1  leave the NICs with their kernel driver: works at once, but is slow\n"
        "  2  enable the IOMMU in the boot loader: the router starts after a reboot\n";
    if (!requires_iommu_)
      ways += "  3  run without an IOMMU: fast, but the NICs can write to all memory\n";
    const auto way = answer(ways + "Your choice", "1", [this](const std::string& text) {
      return requires_iommu_ ? must(has({"1", "2"}, text), "1 or 2")
                             : must(has({"1", "2", "3"}, text), "1, 2 or 3");
    });
    wishes_.kernel_driver = way == "1";
    wishes_.boot_loader = way == "2";
    wishes_.no_iommu = way == "3";
  }

  void ask_next_hop() {
    const auto next_hop =
        answer("Gateway for a default route over these ports", kNoAnswer, [](const auto& text) {
          return must(text == kNoAnswer || parse_ip(text), "an address, or none");
        });
    if (next_hop != kNoAnswer) wishes_.default_next_hops.push_back(next_hop);
  }

  const Cards& cards_;
  const Ask& ask_;
  Wishes& wishes_;
  Words chosen_;
  bool lacks_iommu_ = false;
  bool requires_iommu_ = false;
  bool ended_ = false;
};

}  // namespace

Status ask_wishes(const Cards& cards, const Ask& ask, Wishes& wishes) {
  return Interview(cards, ask, wishes).run();
}

}  // namespace sluice::cli::setup
