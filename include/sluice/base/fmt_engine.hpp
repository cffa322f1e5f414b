// Tells the compiler that libfmt has fmt's formatting engine. fmt 9 does not say so, and each file
// that logs would compile the engine again, for about five seconds. The build includes this header
// for all users of fmt and spdlog, if the library has the function.
#pragma once

#include <fmt/core.h>

#if FMT_VERSION < 100000
extern template void fmt::detail::vformat_to<char>(fmt::detail::buffer<char>&, fmt::string_view,
                                                   fmt::format_args, fmt::detail::locale_ref);
#endif
