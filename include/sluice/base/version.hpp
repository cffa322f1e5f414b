// Which build this program is. Only a program's main file includes this: the definitions change
// with every commit, and whatever links them is linked again. Any thread.
#pragma once

namespace sluice::build {

const char* release() noexcept;  // "0.3.0"
const char* commit() noexcept;   // as scripts/source-commit prints it
bool is_quick() noexcept;        // only the message path is optimised
const char* version() noexcept;  // release and commit, for people

}  // namespace sluice::build
