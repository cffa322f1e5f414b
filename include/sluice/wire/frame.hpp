// The frame of the agents' library: 56 bytes between the envelope and a piece of a message. A frame
// is a data message with the message type agent_frame::kMessageType; any other message of that type
// is a program's own. Routers only look at content.hpp. Every agent depends on this layout, so a
// change requires a new version number. Any thread.
#pragma once

#include <cstddef>
#include <cstdint>

#include "sluice/base/bytes.hpp"
#include "sluice/wire/content.hpp"

namespace sluice {

enum class FrameKind : std::uint8_t {
  kPiece = 1,   // of a message or reply
  kAck = 2,     // only acknowledges
  kOffer = 3,   // the first piece, to a capability: which member takes the message?
  kAccept = 4,  // the answer of a member, from its own id: send me all of it
  kRefuse = 5,  // of an offer or piece; `offset` has the refused packet number, `extra` the reason
  kCancel = 6,  // the message or reply is no longer wanted
  kAtWork = 7,  // the payload lists the transfers (8 bytes each) that the agent is working on
  kProbe = 8,   // asks for an acknowledgement and a list
};

namespace frame_flag {
inline constexpr std::uint8_t kReply = 1;  // the transfer was numbered by the receiver
inline constexpr std::uint8_t kPart = 2;   // `extra` has the part's number, from 0
inline constexpr std::uint8_t kLastPart = 4;
inline constexpr std::uint8_t kAnswerWanted = 8;
// With kPart, the same bit says that the stream's window follows a long path. Only for agents that
// state an allowance.
inline constexpr std::uint8_t kScaled = 8;
inline constexpr std::uint8_t kError = 16;  // the reply is the text of an error
// The first part of a message whose other parts follow with kPart, numbered from 1. Only for agents
// with agent_feature::kParts.
inline constexpr std::uint8_t kMore = 32;
// In a request to a member: its sender has a run, and would send the next one without an offer. In
// the reply, or in the acknowledgement of a one-way message: it may. Only for agents with
// agent_feature::kRuns.
inline constexpr std::uint8_t kAgain = 64;
// In an offer to one agent, the same bit says that the offer is for the capability in its routing
// key. Only for agents that state an allowance.
inline constexpr std::uint8_t kTargeted = 64;
// Its sender has posted it, and does not learn what becomes of it. Only in sealed datagrams.
inline constexpr std::uint8_t kPost = 0x80;
// Exactly these flags mark published records. Only for agents that state their room in `offset` of
// their acknowledgements; earlier releases drop such a piece as malformed.
inline constexpr std::uint8_t kRecords = kMore | kPart | kLastPart;
// Exactly this flag marks a record that travels as an ordinary message, because its receiver has
// not stated its room. Earlier releases ignore it.
inline constexpr std::uint8_t kSingleRecord = kLastPart;
}  // namespace frame_flag

// `message_type` of a piece with frame_flag::kRecords.
namespace record_type {
inline constexpr std::uint16_t kBatch = 0x100;  // The message has several records.
// The other bits are the distance to the sender's oldest open transfer. The records wait for the
// transfers in between.
constexpr std::uint16_t of(std::uint64_t distance, bool is_batch) noexcept {
  return static_cast<std::uint16_t>((distance & 0xff) | (is_batch ? kBatch : 0U) |
                                    distance >> 8 << 9);
}
constexpr std::uint64_t distance(std::uint16_t type) noexcept {
  return (type & 0xffU) | std::uint64_t{type} >> 9 << 8;
}
}  // namespace record_type

// The features that an agent supports. It reports them in the field `extra` of acknowledgements and
// accepts, and in `map` while `heard` is 0.
namespace agent_feature {
inline constexpr std::uint32_t kCompression = 1;  // accepts messages with message_flag::kCompressed
inline constexpr std::uint32_t kParts = 2;        // accepts messages in parts
// Sends a returned request again, and goes on offering while members say kAtWorkSize.
inline constexpr std::uint32_t kReturns = 4;
// Follows invitations, and returns those that it does not need: see kInvitationSize.
inline constexpr std::uint32_t kTurns = 8;
inline constexpr std::uint32_t kRuns = 16;       // knows frame_flag::kAgain
inline constexpr std::uint32_t kShared = 32;     // takes several whole messages in one datagram
inline constexpr std::uint32_t kSeals = 64;      // it has a voucher, and answers a hello
inline constexpr std::uint32_t kMustSeal = 128;  // its router has said `required`
// Eight bits have the largest datagram between it and its router, in units; 0: an MTU of 1500.
inline constexpr unsigned kJumboShift = 8;
inline constexpr std::uint32_t kJumboUnit = 64;
// The bits from this one on have the seconds for which the agent asks to be waited for if it is
// silent; 0: the usual time.
inline constexpr unsigned kPatienceShift = 16;
}  // namespace agent_feature

// `message_type` of a reply with kError. Any other value is a handler's failure without a code.
namespace error_type {
inline constexpr std::uint16_t kReturned = 1;   // no handler has begun the request, or ever will
inline constexpr std::uint16_t kGone = 2;       // the program that had begun it is gone
inline constexpr std::uint16_t kClosed = 3;     // the parts before the error may never come
inline constexpr std::uint16_t kCode = 0x8000;  // the other bits are the handler's code
}  // namespace error_type

// `message_type` of the refusal kBusy.
namespace busy_type {
// The member invites a request when its turn has come, and queues any other message if it is sent
// all the same. `next` is the number of its waiting messages, or kStalledQueue.
inline constexpr std::uint16_t kKeepsTurn = 1;
inline constexpr std::uint16_t kLeaving = 2;  // it is no member any more
// The sender is another agent of the same client. Only a frame with a replica tag gets this answer.
inline constexpr std::uint16_t kOwnMessage = 3;
}  // namespace busy_type
inline constexpr std::uint32_t kStalledQueue = UINT32_MAX;

// `size` of the refusal kBusy: the agent has room, but its handlers are at work on other messages.
// With busy_type::kLeaving, it says that a successor is about to take over the agent's name.
inline constexpr std::uint32_t kAtWorkSize = 1;
// `size` of an accept that answers an offer that was refused before: the member does not have the
// message. A sender that needs a turn no longer refuses the offer's transfer with kAbandoned.
inline constexpr std::uint32_t kInvitationSize = 1;

enum class RefuseReason : std::uint8_t {
  kNone = 0,
  kBusy = 1,        // try again later, or another member
  kTooLarge = 2,    // the receiver takes no messages of this size
  kExpired = 3,     // the time limit passed before the whole message arrived
  kRestarted = 4,   // the packet was meant for an earlier incarnation of this agent
  kAbandoned = 5,   // the receiver has given up on the transfer
  kClock = 6,       // the clocks of the agents differ too much
  kNoKey = 7,       // the receiver takes no messages without a key, or does not have this one
  kDamaged = 8,     // the message cannot be expanded
  kSuperseded = 9,  // the receiver knows a later incarnation of the sender, which is in `transfer`
  kDenied = 10,     // the sender may not call this; `message_type` has a denied_type
};
inline constexpr std::uint8_t kMaxRefuseReason = 10;

// `message_type` of the refusal kDenied; kClear comes with kNoKey.
namespace denied_type {
inline constexpr std::uint16_t kCallers = 1;  // its service is not among the receiver's callers
inline constexpr std::uint16_t kPass = 2;     // the claim `call` of its pass does not allow it
inline constexpr std::uint16_t kClear = 3;    // the receiver takes only sealed messages for this
inline constexpr std::uint16_t kUser = 4;     // its pass does not cover the user of its stream
}  // namespace denied_type

// The SDK uses these fields only through frame_views.hpp and frame_writers.hpp.
struct Frame {
  std::uint8_t version_and_kind;  // version in bits 4-7, FrameKind in bits 0-3
  std::uint8_t flags;
  Big16 message_type;  // the program's own; in an acknowledgement, the socket's drop count
  Big32 packet;        // number of this packet, counted per peer; 0: it need not be acknowledged
  Big64 incarnation;   // of the sender: start in ms since 1970 (44 bits), and ns (20)
  // The packets of the receiver that have arrived at the sender.
  // The highest number that has arrived, plus 1. In an offer, which has no receiver yet: its age in
  // ms, plus 1; 0: not known.
  Big32 next;
  // Low half of the receiver's incarnation to which `next` and `map` belong; 0: not known yet.
  Big32 heard;
  // Bit n: packet next-1-n has arrived. In a frame to a capability, the high half has the replica
  // tag of a gateway client, or 0.
  Big64 map;
  // The message. Transfers are counted per peer. Those with the highest bit are counted per sender
  // and belong to calls to a capability. In an acknowledgement, it is the allowance: the bytes that
  // may be in transit to its sender beyond `credit`. Earlier releases leave it at 0.
  Big64 transfer;
  // Of the piece in the message. In an offer, it is the number of earlier offers. In an
  // acknowledgement, it is the number of further messages that the agent can queue, plus 1. In the
  // accept of a stand-in, it has the first four bytes of its replica_id().
  Big32 offset;
  Big32 size;    // of the message; acknowledgement: the messages that wait, if the agent is slow
  Big32 extra;   // message: ms left, 0: no limit; part: its number; refusal: the reason
  Big16 credit;  // KiB that the receiver of this frame may have in flight to its sender
  Big16 key;     // number of the key that seals the payload; 0: not sealed

  FrameKind kind() const noexcept { return static_cast<FrameKind>(version_and_kind & 15); }
};

static_assert(sizeof(Frame) == agent_frame::kHeaderBytes && alignof(Frame) == 1);
static_assert(offsetof(Frame, packet) == 4 && offsetof(Frame, incarnation) == 8);
static_assert(offsetof(Frame, next) == 16 && offsetof(Frame, heard) == 20);
static_assert(offsetof(Frame, map) == 24 && offsetof(Frame, transfer) == 32);
static_assert(offsetof(Frame, offset) == agent_frame::kOffset);
static_assert(offsetof(Frame, size) == agent_frame::kWhole && offsetof(Frame, extra) == 48);
static_assert(offsetof(Frame, credit) == 52 && offsetof(Frame, key) == agent_frame::kKey);

// The payload of an acknowledgement, which is omitted if both fields are 0. Earlier releases ignore
// it. Later ones may append fields.
struct AckHints {
  // For how long the receiver of this frame may delay its acknowledgements of bulk data.
  Big32 max_ack_delay_us;
  // The bytes that it may send in a round trip, because the sender's link is congested. 0: any.
  Big32 share_bytes;
};
static_assert(sizeof(AckHints) == 8 && alignof(AckHints) == 1);

inline constexpr std::uint64_t kCallTransfer = std::uint64_t{1} << 63;  // see Frame::transfer

}  // namespace sluice
