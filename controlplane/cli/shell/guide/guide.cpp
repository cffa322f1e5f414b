#include "controlplane/cli/shell/guide/guide.hpp"

#include <algorithm>

namespace sluice::cli {

std::vector<std::string_view> list_items(std::string_view list, std::string_view separator) {
  std::vector<std::string_view> items;
  for (std::size_t at = 0; at < list.size(); at += items.back().size() + separator.size())
    items.push_back(list.substr(at, list.find(separator, at) - at));
  return items;
}

std::vector<Example> examples_of(std::string_view topic) {
  std::vector<Example> found;
  for (const Example& example : all_examples())
    if (example.topic == topic) found.push_back(example);
  return found;
}

std::vector<Term> legend_of(std::string_view command) {
  std::vector<Term> found;
  for (const auto legends : {agent_legends(), router_legends()}) {
    for (const Legend& legend : legends) {
      if (std::ranges::count(list_items(legend.commands, ", "), command) != 0)
        found.insert(found.end(), legend.terms.begin(), legend.terms.end());
    }
  }
  return found;
}

}  // namespace sluice::cli
