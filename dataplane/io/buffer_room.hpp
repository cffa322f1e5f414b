// The dataplane's names for the sizes of frames and packet buffers. They are defined in
// config/buffer_room.hpp, because the size of the memory depends on them.
#pragma once

#include "config/buffer_room.hpp"

namespace sluice::dataplane {

using config::buffer_room;
using config::frame_bytes;

}  // namespace sluice::dataplane
