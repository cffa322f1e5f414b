// Tells the compiler that fmt's formatting engine is compiled once, in fmt_engine.cpp. With fmt 9
// each file that logs would compile it again, for about five seconds. The build includes this
// header for all users of fmt and spdlog.
#pragma once

#include <fmt/core.h>

#if FMT_VERSION < 100000
extern template void fmt::detail::vformat_to<char>(fmt::detail::buffer<char>&, fmt::string_view,
                                                   fmt::format_args, fmt::detail::locale_ref);
#endif
