// Prints sluice.yaml(5), or sluice-gateway(8) if it is given that page's template. Run by the
// build.
#include <cstdio>

#include "config/config.hpp"
#include "config/os/read_file.hpp"
#include "config/schema/man.hpp"

namespace {

int print_page(const std::string& page) {
  return std::fwrite(page.data(), 1, page.size(), stdout) == page.size() ? 0 : 1;
}

}  // namespace

int main(int argc, char** argv) {
  namespace config = sluice::config;
  if (argc < 2) return print_page(config::man_page());
  constexpr std::string_view kMark = "@SETTINGS@\n";
  std::string page = config::read_file(argv[1], config::kMaxFileBytes).value_or("");
  const std::size_t at = page.find(kMark);
  if (at == std::string::npos) {
    std::fputs("the template cannot be read, or lacks the line @SETTINGS@\n", stderr);
    return 1;
  }
  return print_page(
      page.replace(at, kMark.size(), config::man_settings(config::all_gateway_keys())));
}
