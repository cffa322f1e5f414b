-- Wireshark dissector of Sluice messages: the envelope, what agents and routers tell each other, and the frames of the
-- agents' library. It recognises messages on UDP port 7600, and well-formed ones on every port. The layouts are those
-- of include/sluice/wire/ and of include/sluice/agent/agent.proto. Users install it by copying this one file.

local MESSAGE_PORT, FRAME_MESSAGE_TYPE, UNREACHABLE = 7600, 0xffff, 2
local ENVELOPE_BYTES, FRAME_BYTES, CLOSED_PORT_BYTES = 64, 56, 28
local REGISTER_REPLY, RESOLVE_REPLY, NOTICE, LINK_PROBE, LOAD = 2, 5, 6, 9, 10
local ECHO_REPLY, HEARTBEAT, HEARTBEAT_REPLY = 8, 11, 12
local PIECE, ACKNOWLEDGEMENT, OFFER, ACCEPT, REFUSE, CANCEL, AT_WORK = 1, 2, 3, 4, 5, 6, 7
local TO_CAPABILITY, COMPRESSED, ENCRYPTED = 1, 16, 32
local REPLY, PART, SINGLE_RECORD, ANSWER_WANTED, ERROR, MORE, RECORDS, POST = 1, 2, 4, 8, 16, 32, 38, 128
local BUSY, NO_KEY, DENIED = 1, 7, 10
local SEAL, HELLO, WELCOME, TRACE, TRACE_STATE, JOB, STAND_IN, REPLICA_TAG, CONTEXT = 1, 2, 3, 4, 5, 6, 7, 8, 9

local types = {[0] = "data", "register", "register-reply", "unregister", "resolve", "resolve-reply", "notice", "echo",
  "echo-reply", "link-probe", "load", "heartbeat", "heartbeat-reply"}
local heartbeat_states = {[0] = "renewed", "register", "no control plane", "busy", "reported"}
local reasons = {[0] = "none", "unknown destination", "unreachable", "expired", "hop limit reached", "tenant denied",
  "rate limited", "congested", "too big", "source denied", "too many members", "refused by a rule"}
local kinds = {"piece", "acknowledgement", "offer", "accept", "refuse", "cancel", "at work", "probe"}
local refusals = {[0] = "none", "busy", "too large", "expired", "restarted", "abandoned", "clock", "no key",
  "damaged", "superseded", "denied"}
local option_kinds = {"seal", "hello", "welcome", "trace", "trace state", "job", "stand-in", "replica tag", "context"}
local busy_types = {[0] = "no position", "queued", "leaving", "own message"}
local denials = {[0] = "not stated", "not among the callers", "forbidden by the pass", "not encrypted",
  "user not covered by the pass"}
local seal_modes = {[0] = "off", "offered", "required"}
local statuses = {[0] = "OK", "BAD_REQUEST", "UNKNOWN_TENANT", "BAD_TOKEN", "BAD_TIME", "CONFLICT", "LIMIT",
  "NOT_FOUND", "NOT_READY", "UNAVAILABLE"}

local sluice = Proto("sluice", "Sluice")
local fields = {}  -- name without "sluice." -> ProtoField

local function define(name, kind, title, ...)
  fields[name] = ProtoField[kind]("sluice." .. name, title, ...)
end

-- Headers: name, offset, bytes, and the arguments of define(). All numbers are in network byte order. A row with `when`
-- applies only to a message with this trait. `bits` has the name and title of each flag, from the lowest bit on.
local function header(prefix, rows)
  for _, row in ipairs(rows) do
    row[1] = prefix .. row[1]
    define(row[1], table.unpack(row, 4))
    for i, flag in ipairs(row.bits or {}) do
      flag[1] = row[1] .. "." .. flag[1]
      define(flag[1], "bool", flag[2], 8, nil, math.floor(2 ^ (i - 1)))
    end
  end
  return rows
end

local envelope = header("", {
  {"version", 0, 1, "uint8", "Version", base.DEC, nil, 0xf0},
  {"header_units", 0, 1, "uint8", "Header length in units of 16 bytes", base.DEC, nil, 0x0f},
  {"type", 1, 1, "uint8", "Type", base.DEC, types},
  {"flags", 2, 1, "uint8", "Flags", base.HEX, bits = {{"capability", "To a capability"},
    {"all_members", "To all members"}, {"trace", "Trace"}, {"notify", "Notify the sender"},
    {"compressed", "Compressed"}, {"encrypted", "Encrypted"}}},
  {"class", 3, 1, "uint8", "Traffic class", base.DEC, nil, 0xe0},
  {"lifetime", 3, 1, "uint8", "Lifetime code", base.DEC, nil, 0x1f},
  {"hop_limit", 4, 1, "uint8", "Hop limit"},
  {"reason", 5, 1, "uint8", "Reason", base.DEC, reasons},
  {"payload_length", 6, 2, "uint16", "Payload length"},
  {"tenant", 8, 2, "uint16", "Tenant"},
  {"message_type", 10, 2, "uint16", "Message type"},
  {"sequence", 12, 4, "uint32", "Sequence"},
  {"destination", 16, 16, "guid", "Destination"},
  {"source", 32, 16, "guid", "Source"},
  {"routing_key", 48, 8, "uint64", "Routing key"},
  {"timestamp_ns", 56, 8, "uint64", "Timestamp in ns"},
})
define("lifetime_ms", "uint32", "Lifetime in ms")
define("timestamp", "absolute_time", "Timestamp", base.UTC)
define("options", "bytes", "Options")
define("option.kind", "uint8", "Option", base.DEC, option_kinds)
define("option.units", "uint8", "Length in units of 16 bytes")
define("option.traceparent", "string", "traceparent")
define("option.tracestate", "string", "tracestate")
define("option.stand_in", "string", "Name of the stand-in")
local option_bytes = {[SEAL] = 32, [HELLO] = 16, [WELCOME] = 16, [TRACE] = 32, [JOB] = 32, [REPLICA_TAG] = 16,
  [CONTEXT] = 16}
local option_rows = header("option.", {
  {"channel", 4, 4, "uint32", "The receiver's number of the channel", base.HEX, when = "channel"},
  {"counter", 8, 8, "uint64", "Counter", when = SEAL},
  {"tag", 16, 16, "bytes", "Tag", when = SEAL},
  {"trace_flags", 2, 1, "uint8", "Trace flags", base.HEX, when = TRACE},
  {"trace_id", 8, 16, "bytes", "Trace id", when = TRACE},
  {"parent_id", 24, 8, "bytes", "Parent id", when = TRACE},
  {"attempt", 4, 4, "uint32", "Attempt", when = JOB},
  {"token", 8, 8, "uint64", "Token of the attempt", when = JOB},
  {"job", 16, 16, "guid", "Job", when = JOB},
  {"replica_tag", 4, 4, "uint32", "Replica tag", base.HEX, when = REPLICA_TAG},
  {"context_bytes", 4, 4, "uint32", "Length of the block with metadata and user", when = CONTEXT},
  {"payload_bytes", 8, 4, "uint32", "Length of the payload before the block", when = CONTEXT},
})
define("handshake", "bytes", "Handshake of Noise IX")
define("payload", "bytes", "Payload")
define("undelivered", "none", "Undelivered message")
local closed_port = header("closed_port.", {{"destination", 0, 16, "guid", "Refused destination"},
  {"timestamp_ns", 16, 8, "uint64", "Refused timestamp in ns"}, {"sequence", 24, 4, "uint32", "Refused sequence"}})
-- These types give fields of the envelope another meaning.
local envelope_meanings = header("", {
  {"load", 10, 2, "uint16", "Load of the agent, 0 to 255", when = LOAD},
  {"heartbeat.ticket", 16, 16, "bytes", "Ticket", when = HEARTBEAT},
  {"heartbeat.selectors", 10, 2, "uint16", "Digest of the selectors", base.HEX, when = "renewal"},
  {"heartbeat.report", 10, 2, "uint16", "Number of the report", when = "report"},
  {"heartbeat.interval_s", 52, 4, "uint32", "Interval of reports in s", when = "report"},
  {"heartbeat.state", 10, 2, "uint16", "State", base.DEC, heartbeat_states, 0xff, when = HEARTBEAT_REPLY},
  {"heartbeat.leaving", 10, 2, "bool", "The router is leaving", 16, nil, 0x100, when = HEARTBEAT_REPLY},
  {"heartbeat.wait_ms", 52, 4, "uint32", "Wait in ms", when = HEARTBEAT_REPLY},
  {"link_probe.hears_you", 10, 2, "bool", "Hears the receiver", 16, nil, 1, when = LINK_PROBE},
  {"link_probe.stops", 10, 2, "bool", "Stops", 16, nil, 2, when = LINK_PROBE},
  {"link_probe.ends", 10, 2, "bool", "Ends probes", 16, nil, 4, when = LINK_PROBE},
  {"link_probe.answers_flow_probes", 10, 2, "bool", "Answers flow probes", 16, nil, 8, when = LINK_PROBE},
  {"link_probe.interval_ms", 10, 2, "uint16", "Interval in ms", base.DEC, nil, 0xfff0, when = LINK_PROBE},
  {"terms.mtu", 14, 2, "uint16", "MTU of the path to the agent", when = "terms"},
  {"terms.no_rules", 13, 1, "bool", "The tenant has no content rules", 8, nil, 1, when = "terms"},
  {"terms.no_rate_limit", 13, 1, "bool", "The tenant has no rate limit", 8, nil, 2, when = "terms"},
})

local frame = header("frame.", {
  {"version", 0, 1, "uint8", "Version", base.DEC, nil, 0xf0},
  {"kind", 0, 1, "uint8", "Kind", base.DEC, kinds, 0x0f},
  {"flags", 1, 1, "uint8", "Flags", base.HEX, bits = {{"reply", "Reply"}, {"part", "Part"},
    {"last_part", "No part follows, or record"}, {"answer_wanted", "Answer wanted, or scaled window of a part"},
    {"error", "Text of an error"}, {"more", "Parts follow"},
    {"again", "The next request needs no offer, or targeted offer"}, {"post", "Encrypted post"}}},
  {"message_type", 2, 2, "uint16", "Message type"},
  {"packet", 4, 4, "uint32", "Packet"},
  {"incarnation", 8, 8, "uint64", "Incarnation"},
  {"next", 16, 4, "uint32", "Next packet expected"},
  {"heard", 20, 4, "uint32", "Incarnation heard"},
  {"map", 24, 8, "uint64", "Packets that have arrived", base.HEX},
  {"transfer", 32, 8, "uint64", "Transfer"},
  {"offset", 40, 4, "uint32", "Offset"},
  {"size", 44, 4, "uint32", "Size of the message"},
  {"extra", 48, 4, "uint32", "Extra"},
  {"credit", 52, 2, "uint16", "Credit in KiB"},
  {"key", 54, 2, "uint16", "Key"},
  -- What those fields mean in each kind of frame, as in frame_views.hpp.
  {"understands", 48, 4, "uint32", "Features", base.HEX, when = "answer"},
  {"understands", 28, 4, "uint32", "Features", base.HEX, when = "unaddressed"},
  {"time_left_ms", 48, 4, "uint32", "Time left in ms", when = "timed"},
  {"age", 16, 4, "uint32", "Time since the first offer in ms, plus 1", when = "aged"},
  {"earlier_offers", 40, 4, "uint32", "Earlier offers", when = OFFER},
  {"replica_tag", 24, 4, "uint32", "Replica tag", base.HEX, when = "tagged"},
  {"replica_tag", 40, 4, "uint32", "Replica tag", base.HEX, when = "stand_in"},
  {"part", 48, 4, "uint32", "Number of the part", when = "chunk"},
  {"batch", 2, 2, "bool", "Batch of records", 16, nil, 0x100, when = "records"},
  {"error_code", 2, 2, "uint16", "Error code of the handler", base.DEC, nil, 0x7fff, when = "coded"},
  {"allowance", 32, 8, "uint64", "Allowance in bytes", when = ACKNOWLEDGEMENT},
  {"socket_drops", 2, 2, "uint16", "Datagrams that the socket has dropped", when = ACKNOWLEDGEMENT},
  {"queue_space", 40, 4, "uint32", "Room for messages, plus 1", when = ACKNOWLEDGEMENT},
  {"backlog", 44, 4, "uint32", "Waiting messages", when = ACKNOWLEDGEMENT},
  {"invitation", 47, 1, "bool", "Invitation", 8, nil, 1, when = ACCEPT},
  {"drained", 43, 1, "bool", "The replica is drained", 8, nil, 1, when = "invitation"},
  {"refusal", 48, 4, "uint32", "Refused because", base.DEC, refusals, when = REFUSE},
  {"refused_packet", 40, 4, "uint32", "Refused packet", when = REFUSE},
  {"busy", 2, 2, "uint16", "Busy", base.DEC, busy_types, when = "busy"},
  {"backlog", 16, 4, "uint32", "Waiting messages", when = "queued"},
  {"denial", 2, 2, "uint16", "Denied because", base.DEC, denials, when = "denied"},
})
define("frame", "none", "Frame of the library")
define("frame.working", "uint64", "Working on transfer")
define("frame.ack_delay_us", "uint32", "Allowed delay of acknowledgements (us)")
define("frame.share", "uint32", "Share of the link (bytes per round trip)")
define("frame.seal_start", "bytes", "Encrypted: random bytes of the sender's start")
define("frame.seal_counter", "uint64", "Encrypted: counter")
define("frame.seal_tag", "bytes", "Encrypted: tag")

-- Control messages in protobuf: number -> name and kind. A kind with a capital letter is another message.
local messages = {
  Signed = {{"body", "bytes"}, {"mac", "bytes"}, {"claims", "Claims"}, {"instance", "string"}},
  Claims = {{"tenant", "number"}, {"service", "string"}, {"id", "bytes"}, {"expires_s", "number"}, {"offer", "string"},
    {"call", "string"}, {"issued_s", "number"}, {"weight", "number"}, {"instances", "number"}, {"key", "number"},
    {"sealed", "bool"}, {"users", "bool"}, {"tools", "string"}},
  Register = {{"name", "string"}, {"capabilities", "string"}, {"lease_s", "number"}, {"router", "address"},
    {"standby", "bool"}, {"incarnation", "wide"}, {"seals", "bool"}, {"reports", "bool"},
    [11] = {"moving", "bool"}, [12] = {"arriving", "bool"}, [13] = {"long_list", "LongList"},
    [20] = {"selectors", "SelectorChange"}},
  LongList = {{"digest", "bytes"}, {"offset", "number"}, {"part", "bytes"}},
  Unregister = {},
  SelectorChange = {{"replace", "bool"}, {"add", "string"}, {"remove", "string"}, {"more", "bool"}},
  SelectorState = {{"status", "status"}, {"message", "string"}, {"count", "number"}, {"sum", "fixed"}},
  Resolve = {{"agent", "string"}, {"id", "ids"}, {"capability", "string"}, [20] = {"record", "RecordQuery"},
    [21] = {"names", "NameQuery"}, [22] = {"trust", "number"}, [23] = {"bindings", "ids"},
    [24] = {"member_of", "string"}},
  NameQuery = {{"pattern", "string"}, {"after", "string"}},
  RecordQuery = {{"selectors", "ids"}, {"after", "bytes"}, {"lease", "bool"}, {"released", "wide"},
    {"overdue", "bool"}},
  RegisterReply = {{"status", "status"}, {"message", "string"}, {"lease_s", "number"}, {"heartbeat_s", "number"},
    {"router_id", "ids"}, {"router_name", "string"}, {"leaving", "bool"}, {"standby", "bool"},
    {"seen_from", "bytes"}, {"seal", "seal"}, [12] = {"accepted_ns", "wide"}, [13] = {"seen_to", "address"},
    [14] = {"ticket", "bytes"}, [15] = {"ticket_s", "number"}, [16] = {"report_ticket", "bytes"},
    [17] = {"knows_passes", "bool"}, [18] = {"previous_key", "bool"}, [19] = {"report_s", "number"},
    [20] = {"selectors", "SelectorState"}, [21] = {"error_texts", "bool"}, [22] = {"cluster_round_trip_ms", "number"},
    [23] = {"failback", "bool"}, [24] = {"alone", "bool"}, [25] = {"pinned", "bool"},
    [26] = {"caches_subscribers", "bool"}, [27] = {"merges_stand_ins", "bool"}, [28] = {"wanted_list", "bytes"},
    [29] = {"wanted_offset", "number"}, [30] = {"knows_long_lists", "bool"}},
  ResolveReply = {{"status", "status"}, {"message", "string"}, {"members", "Member"}, {"address", "ids"},
    {"lease_s", "number"}, [12] = {"accepted_ns", "wide"}, [20] = {"selected", "Selected"},
    [21] = {"names", "Names"}, [22] = {"trust", "Trust"}, [23] = {"trust_mac", "bytes"}, [24] = {"bindings", "bytes"}},
  Trust = {{"tenant", "number"}, {"signers", "Signer"}, {"voucher", "bytes"}, {"seal", "seal"}, {"readable", "bool"},
    {"offers", "string"}, {"jobs", "bool"}},
  Signer = {{"key", "number"}, {"public_key", "bytes"}},
  Names = {{"names", "NameCount"}, {"next", "string"}, {"silent", "string"}},
  NameCount = {{"name", "string"}, {"members", "number"}},
  Selected = {{"agents", "ids"}, {"unreachable", "ids"}, {"next", "bytes"}, {"silent", "string"}, {"matches", "bytes"},
    {"fields", "bytes"}, {"lease_ms", "number"}, {"recall", "wide"}, {"stalled", "bool"}, {"pending", "bool"}},
  Member = {{"id", "ids"}, {"name", "string"}, {"tenant", "number"}, {"available", "bool"},
    {"capabilities", "string"}},
  CallReport = {{"rows", "CallRow"}, {"delay_ms", "number"}, {"knows_parents", "bool"}},
  CallRow = {{"kind", "number"}, {"target", "number"}, {"name", "string"}, {"tool", "string"}, {"calls", "number"},
    {"failed", "bytes"}, {"waited", "bytes"}, {"waited_sum_us", "long"}, {"taken", "bytes"}, {"taken_sum_us", "long"},
    {"members", "bytes"}, {"calls_at_other_members", "number"}, {"last_error", "CallError"},
    {"client_errors", "number"}, {"period_ms", "number"}, {"abandoned", "number"}, {"open", "number"},
    {"overdue", "number"}, {"parents", "ParentCalls"}},
  ParentCalls = {{"address", "wide"}, {"calls", "number"}, {"failed", "number"}, {"caller_faults", "number"},
    {"cancelled", "number"}, {"overdue", "number"}},
  CallError = {{"reason", "number"}, {"code", "number"}, {"member", "ids"}, {"text", "string"}, {"trace_id", "bytes"}},
}
local payload_of = {"Register", [REGISTER_REPLY] = "RegisterReply", [3] = "Unregister", [4] = "Resolve",
  [RESOLVE_REPLY] = "ResolveReply"}
local field_types = {bytes = "bytes", string = "string", number = "uint32", fixed = "uint32", bool = "bool",
  address = "ipv6", ids = "guid", status = "uint32", seal = "uint32", wide = "uint64", long = "uint64"}
local VARINT, FIXED64, LENGTH, FIXED32 = 0, 1, 2, 5
local wire_types = {number = VARINT, bool = VARINT, status = VARINT, seal = VARINT, long = VARINT, fixed = FIXED32,
  wide = FIXED64}

-- RegisterReply -> register_reply
local function prefix_of(message) return message:gsub("(%l)(%u)", "%1_%2"):lower() end
for message, rows in pairs(messages) do
  define(prefix_of(message), "none", message)
  for _, row in pairs(rows) do
    local name, title = prefix_of(message) .. "." .. row[1], row[1]:gsub("_", " ")
    local names = row[2] == "status" and statuses or row[2] == "seal" and seal_modes or nil
    if field_types[row[2]] then define(name, field_types[row[2]], title, names and base.DEC, names) end
  end
end
define("unknown_field", "bytes", "Field that this dissector does not know")

sluice.fields = fields
local malformed = ProtoExpert.new("sluice.malformed", "Malformed message", expert.group.MALFORMED,
  expert.severity.ERROR)
local cut = ProtoExpert.new("sluice.cut", "The capture has only the beginning of this message", expert.group.UNDECODED,
  expert.severity.NOTE)
local unusual = ProtoExpert.new("sluice.unusual", "Unusual message", expert.group.PROTOCOL, expert.severity.NOTE)
sluice.experts = {malformed, cut, unusual}

local function reject(tree, why)
  tree:add_proto_expert_info(malformed, why)
  return false
end

-- Dissectors of programs' own payloads: `DissectorTable.get("sluice.message_type"):add(42, my_protocol)`.
local programs = DissectorTable.new("sluice.message_type", "Sluice message type", ftypes.UINT16, base.DEC, sluice)
local json = Dissector.get("json")

local function show_header(rows, tvb, at, tree, is)
  for _, row in ipairs(rows) do
    if not row.when or is[row.when] then
      local range = tvb(at + row[2], row[3])
      local item = tree:add(fields[row[1]], range)
      for _, flag in ipairs(row.bits or {}) do item:add(fields[flag[1]], range) end
    end
  end
end

-- Wireshark with Lua 5.4 has `bit` only, older ones with Lua 5.2 have both.
local band = (bit or bit32).band
local function has(flags, flag) return band(flags, flag) ~= 0 end

-- ---- Control messages.

-- Returns the number and the offset after it, or nil. Exact up to 2^53.
local function varint(tvb, at, stop)
  local value, factor = 0, 1.0  -- Lua 5.4 would compute with integers, which wrap to negative sizes
  for i = at, math.min(at + 10, stop) - 1 do
    local byte = tvb(i, 1):uint()
    value = value + byte % 128 * factor
    if byte < 128 then return value, i + 1 end
    factor = factor * 128
  end
end

-- Returns wire type, field number, offset and size of the value, the value of a varint, and the offset after it; or nil.
local function next_field(tvb, at, stop)
  local key, first = varint(tvb, at, stop)
  if not key then return nil end
  local wire, number, value, size = key % 8, math.floor(key / 8), nil, nil
  if wire == VARINT then
    local after
    value, after = varint(tvb, first, stop)
    size = after and after - first
  elseif wire == LENGTH then
    size, first = varint(tvb, first, stop)
  else
    size = wire == FIXED64 and 8 or wire == FIXED32 and 4 or nil
  end
  if not size or size > stop - first then return nil end
  return wire, number, first, size, value
end

local show_message

-- Returns false if the value does not fit its kind.
local function show_value(kind, name, tvb, at, size, value, tree)
  local field = fields[name]
  if messages[kind] then
    return show_message(kind, tvb, at, size, tree)
  elseif kind == "bool" then
    tree:add(field, tvb(at, size), value ~= 0)
  elseif kind == "number" or kind == "status" or kind == "seal" then
    tree:add(field, tvb(at, size), value % 2 ^ 32)
  elseif kind == "long" then
    tree:add(field, tvb(at, size), UInt64(value % 2 ^ 32, math.floor(value / 2 ^ 32) % 2 ^ 32))
  elseif kind == "fixed" or kind == "wide" then
    tree:add_le(field, tvb(at, size))
  elseif kind == "ids" then
    for i = at, at + size - 16, 16 do tree:add(field, tvb(i, 16)) end
    return size % 16 == 0
  elseif kind == "address" then
    if size == 16 then tree:add(field, tvb(at, size)) end
    return size == 16 or size == 0
  elseif size > 0 then
    tree:add(field, tvb(at, size))
  end
  return true
end

-- Returns the status or name that describes the message best, or false after an error.
function show_message(message, tvb, at, size, parent)
  local prefix = prefix_of(message)
  local tree = size > 0 and parent:add(fields[prefix], tvb(at, size)) or parent:add(fields[prefix])
  local stop, rows = at + size, messages[message]
  local summary = rows[1] and rows[1][2] == "status" and statuses[0] or ""
  while at < stop do
    local wire, number, first, bytes, value = next_field(tvb, at, stop)
    if not wire then return reject(tree, message .. " ends within a field") end
    local row = rows[number]
    if not row or wire ~= (wire_types[row[2]] or LENGTH) then
      tree:add(fields["unknown_field"], tvb(at, first + bytes - at))
    elseif not show_value(row[2], prefix .. "." .. row[1], tvb, first, bytes, value, tree) then
      reject(tree, prefix .. "." .. row[1] .. " is malformed")
    elseif row[2] == "status" then
      summary = statuses[value] or tostring(value)
    elseif row[1] == "wanted_list" then
      summary = "asks for the list of capabilities"
    elseif summary == "" and row[2] == "string" and bytes > 0 then
      summary = tvb(first, bytes):string()
    end
    at = first + bytes
  end
  return summary
end

-- A request is a Signed message, whose body is another one.
local function show_control(type, tvb, at, size, tree)
  local message = payload_of[type]
  if type == REGISTER_REPLY or type == RESOLVE_REPLY then return show_message(message, tvb, at, size, tree) end
  if show_message("Signed", tvb, at, size, tree) == false then return false end
  local stop, body, body_size = at + size, at, 0
  while at < stop do
    local wire, number, first, bytes = next_field(tvb, at, stop)
    if wire == LENGTH and number == 1 then body, body_size = first, bytes end
    at = first + bytes
  end
  -- A zero byte precedes a registration that has a long list of capabilities.
  if message == "Register" and body_size > 1 and tvb(body, 1):uint() == 0 then
    body, body_size = body + 1, body_size - 1
  end
  return show_message(message, tvb, body, body_size, tree)
end

-- ---- Data messages.

local function looks_like_json(tvb, at, size)
  local first, last = tvb(at, 1):string(), tvb(at + size - 1, 1):string()
  return size > 1 and (first == "{" and last == "}" or first == "[" and last == "]")
end

-- `whole`: it is not only a piece of a message, and can be read. `message_type` is nil unless a program chose it.
local function show_payload(message_type, whole, tvb, at, size, pinfo, tree, root)
  if size == 0 then return end
  tree:add(fields["payload"], tvb(at, size))
  if not whole then return end
  local dissector = message_type and programs:get_dissector(message_type) or looks_like_json(tvb, at, size) and json
  if dissector then dissector:call(tvb(at, size):tvb(), pinfo, root) end
end

local function show_sealed(tvb, at, size, tree)
  if size < 40 then return reject(tree, "An encrypted payload has at least 40 bytes, this one has " .. size) end
  tree:add(fields["frame.seal_start"], tvb(at, 16))
  tree:add(fields["frame.seal_counter"], tvb(at + 16, 8))
  if size > 40 then tree:add(fields["payload"], tvb(at + 24, size - 40)) end
  tree:add(fields["frame.seal_tag"], tvb(at + size - 16, 16))
end

-- Returns a set of the frame's kind and its other traits, and the values of the fields on which they depend.
local function traits_of(tvb, at, envelope_flags)
  local function number(offset, bytes) return tvb(at + offset, bytes):uint() end
  local kind, flags, tag, extra = number(0, 1) % 16, number(1, 1), number(2, 2), number(48, 4)
  local is = {[kind] = true, message = kind == PIECE or kind == OFFER, unaddressed = number(20, 4) == 0}
  local is_routed = is.message and has(envelope_flags, TO_CAPABILITY)
  is.answer = (kind == ACKNOWLEDGEMENT or kind == ACCEPT) and not is.unaddressed
  is.records, is.reply = is.message and flags == RECORDS, is.message and has(flags, REPLY)
  is.chunk = is.message and has(flags, PART) and not is.records
  is.timed = is.message and not is.reply and not is.chunk and extra ~= 0
  is.aged, is.tagged = (is_routed or kind == OFFER) and number(16, 4) ~= 0, is_routed and number(24, 4) ~= 0
  is.error = is.reply and has(flags, ERROR)
  is.coded = is.error and tag >= 0x8000
  is.invitation = kind == ACCEPT and number(44, 4) == 1
  is.stand_in = kind == ACCEPT and not is.invitation and number(40, 4) ~= 0
  is.busy, is.denied = kind == REFUSE and extra == BUSY, kind == REFUSE and (extra == NO_KEY or extra == DENIED)
  is.queued = is.busy and tag == 1
  return is, {kind = kind, flags = flags, tag = tag, extra = extra, offset = kind == PIECE and number(40, 4) or 0,
    whole = number(44, 4), transfer = tostring(tvb(at + 32, 8):uint64())}
end

local function summary_of(is, f)
  if is.message then
    local what = is.reply and "reply" or (is.records or f.flags == SINGLE_RECORD) and "record"
      or has(f.flags, ANSWER_WANTED) and not is.chunk and "request" or "message"
    return kinds[f.kind] .. " of " .. what .. " " .. f.transfer
  end
  if is[ACKNOWLEDGEMENT] or f.kind >= AT_WORK then return kinds[f.kind] end
  if is[CANCEL] and f.transfer == "0" then return f.whole > 0 and "introduction" or "challenge" end
  local remark = is[REFUSE] and (refusals[f.extra] or "unknown reason") or is.invitation and "invitation"
  return kinds[f.kind] .. ", transfer " .. f.transfer .. (remark and " (" .. remark .. ")" or "")
end

-- Returns a text for the list of packets. `option`: the kind of the option that belongs to a channel, if any.
local function show_frame(tvb, at, size, envelope_flags, option, pinfo, parent, root)
  local tree = parent:add(fields["frame"], tvb(at, FRAME_BYTES))
  local is, f = traits_of(tvb, at, envelope_flags)
  local is_handshake = option == HELLO or option == WELCOME
  show_header(frame, tvb, at, tree, is_handshake and {answer = is.answer, unaddressed = is.unaddressed} or is)
  if has(f.flags, POST) and option ~= SEAL then reject(tree, "A post without a channel") end
  if is[PIECE] and has(f.flags, MORE) and (is.reply or is.chunk) then reject(tree, "The flags do not fit together") end
  local text, sealed = summary_of(is, f), tvb(at + 54, 2):uint() ~= 0 or has(envelope_flags, ENCRYPTED)
  local message_type = is.message and not is.records and not is.error and f.tag or nil
  local is_plain = not has(envelope_flags, COMPRESSED) and not (is.records and has(f.tag, 0x100))
  at, size = at + FRAME_BYTES, size - FRAME_BYTES
  if is_handshake then
    if size > 0 then parent:add(fields["handshake"], tvb(at, size)) end
    return option_kinds[option]
  elseif option == SEAL and has(envelope_flags, ENCRYPTED) then
    show_payload(message_type, false, tvb, at, size, pinfo, parent, root)
  elseif sealed then
    show_sealed(tvb, at, size, tree)
  elseif is[ACKNOWLEDGEMENT] and size >= 8 then
    tree:add(fields["frame.ack_delay_us"], tvb(at, 4))
    tree:add(fields["frame.share"], tvb(at + 4, 4))
  elseif is[AT_WORK] then
    for i = at, at + size - 8, 8 do tree:add(fields["frame.working"], tvb(i, 8)) end
    if size % 8 ~= 0 then reject(tree, "The list of transfers ends within a number") end
  elseif is[PIECE] and size >= f.whole + FRAME_BYTES and tvb(at + f.whole, 1):uint() == 16 + PIECE then
    show_payload(message_type, is_plain, tvb, at, f.whole, pinfo, parent, root)
    return text .. "; " .. show_frame(tvb, at + f.whole, size - f.whole, envelope_flags, option, pinfo, parent, root)
  else
    if is.message and f.offset + size > f.whole then reject(tree, "The piece ends behind the end of the message") end
    show_payload(message_type, is_plain and f.offset == 0 and size == f.whole, tvb, at, size, pinfo, parent, root)
  end
  if is[PIECE] and size < f.whole then text = text .. ", from byte " .. f.offset .. " of " .. f.whole end
  return text
end

local function show_traceparent(tvb, at, tree)
  local function hex(offset, bytes) return "-" .. tvb(at + offset, bytes):bytes():tohex(true) end
  tree:add(fields["option.traceparent"], tvb(at, 32), "00" .. hex(8, 16) .. hex(24, 8) .. hex(2, 1)):set_generated()
end

-- Returns the kind of the first option that belongs to a channel, if any.
local function show_options(tvb, stop, parent)
  if stop == ENVELOPE_BYTES then return nil end
  local tree = parent:add(fields["options"], tvb(ENVELOPE_BYTES, stop - ENVELOPE_BYTES))
  local at, first = ENVELOPE_BYTES, nil
  while at < stop do
    local kind, size = tvb(at, 1):uint(), tvb(at + 1, 1):uint() * 16
    if size == 0 or at + size > stop then break end
    local item = tree:add(fields["option.kind"], tvb(at, 1))
    item:add(fields["option.units"], tvb(at + 1, 1))
    if kind == TRACE_STATE or kind == STAND_IN then
      item:add(fields[kind == STAND_IN and "option.stand_in" or "option.tracestate"], tvb(at + 2, size - 2))
    elseif size ~= (option_bytes[kind] or size) then
      reject(item, "The option has a wrong length")
    else
      show_header(option_rows, tvb, at, item, {[kind] = true, channel = kind == SEAL or kind == WELCOME})
      if kind == TRACE then show_traceparent(tvb, at, item) end
      if kind >= SEAL and kind <= WELCOME then first = first or kind end
    end
    at = at + size
  end
  return first
end

local function show_data(tvb, at, size, option, pinfo, tree, root)
  local flags, message_type = tvb(2, 1):uint(), tvb(10, 2):uint()
  if message_type == FRAME_MESSAGE_TYPE then
    local first = size >= FRAME_BYTES and tvb(at, 1):uint() or 0
    if math.floor(first / 16) == 1 and kinds[first % 16] then
      return (option == SEAL and "sealed " or "") .. show_frame(tvb, at, size, flags, option, pinfo, tree, root)
    end
    tree:add_proto_expert_info(unusual, "Message type 65535 without a valid frame of the library")
  end
  local readable = not has(flags, COMPRESSED) and not has(flags, ENCRYPTED)
  show_payload(message_type, readable, tvb, at, size, pinfo, tree, root)
  return size .. " bytes"
end

-- ---- The envelope.

local function show_envelope(tvb, at, tree)
  show_header(envelope, tvb, at, tree)
  local code = tvb(at + 3, 1):uint() % 32
  if code > 0 then tree:add(fields["lifetime_ms"], tvb(at + 3, 1), 2 ^ (code - 1)):set_generated() end
  local stamp, second = tvb(at + 56, 8):uint64(), UInt64(1000000000)
  local time = NSTime((stamp / second):tonumber(), (stamp % second):tonumber())
  tree:add(fields["timestamp"], tvb(at + 56, 8), time):set_generated()
end

local function show_notice(tvb, at, size, tree)
  if size == CLOSED_PORT_BYTES and tvb(5, 1):uint() == UNREACHABLE then
    show_header(closed_port, tvb, at, tree)
    return "closed port"
  end
  if size < ENVELOPE_BYTES then return reject(tree, "A notice has 64 bytes of an envelope, this one has " .. size) end
  show_envelope(tvb, at, tree:add(fields["undelivered"], tvb(at, ENVELOPE_BYTES)))
  return reasons[tvb(5, 1):uint()] or "unknown reason"
end

local function show_by_type(type, tvb, at, size, pinfo, tree, root)
  local option = show_options(tvb, at, tree)
  if type == 0 then return show_data(tvb, at, size, option, pinfo, tree, root) end
  if payload_of[type] then return show_control(type, tvb, at, size, tree) end
  if type == NOTICE then return show_notice(tvb, at, size, tree) end
  local value, is_report = tvb(10, 2):uint(), type == HEARTBEAT and size > 0
  show_header(envelope_meanings, tvb, 0, tree, {[type] = true, report = is_report,
    renewal = type == HEARTBEAT and size == 0, terms = type == ECHO_REPLY and value == FRAME_MESSAGE_TYPE})
  if type == LOAD then return tostring(value) end
  if is_report then return show_message("CallReport", tvb, at, size, tree) and "report of calls" end
  if type == HEARTBEAT_REPLY then return heartbeat_states[value % 256] or "unknown state" end
  if size > 0 then tree:add(fields["payload"], tvb(at, size)) end
  return ""
end

-- Returns offset and size of the payload, or nil if it cannot be shown.
local function check(tvb, tree)
  local captured, sent = tvb:captured_len(), tvb:reported_len()
  local start = tvb(0, 1):uint() % 16 * 16
  local size = tvb(6, 2):uint()
  if math.floor(tvb(0, 1):uint() / 16) ~= 1 then
    reject(tree, "Unknown version")
  elseif start < ENVELOPE_BYTES then
    reject(tree, "The header is shorter than 64 bytes")
  elseif start + size > sent then
    reject(tree, string.format("Header and payload have %d bytes, but the datagram has %d", start + size, sent))
  elseif start + size > captured then
    tree:add_proto_expert_info(cut)
  else
    if start + size < sent then tree:add_proto_expert_info(unusual, "Bytes follow the payload") end
    return start, size
  end
end

function sluice.dissector(tvb, pinfo, root)
  pinfo.cols.protocol = "Sluice"
  local tree = root:add(sluice, tvb())
  if tvb:captured_len() < ENVELOPE_BYTES then
    local is_cut = tvb:reported_len() >= ENVELOPE_BYTES
    tree:add_proto_expert_info(is_cut and cut or malformed, "The envelope has 64 bytes, here are "
      .. tvb:captured_len())
    pinfo.cols.info = is_cut and "short message (truncated by the capture)" or "short message"
    return
  end
  show_envelope(tvb, 0, tree)
  local type = tvb(1, 1):uint()
  local info = types[type] or "unknown type " .. type
  pinfo.cols.info = info
  if not types[type] then reject(tree, "Unknown type") end
  if tvb(2, 1):uint() >= 64 then reject(tree, "Flags that must be 0 are set") end
  local at, size = check(tvb, tree)
  if not at then return end
  local text = show_by_type(type, tvb, at, size, pinfo, tree, root) or "malformed"
  if text ~= "" then info = info .. ": " .. text end
  pinfo.cols.info = info
  tree:append_text(", " .. info)
end

-- Agents have any port, and routers may have another one than 7600.
local function recognise(tvb, pinfo, root)
  if tvb:captured_len() < ENVELOPE_BYTES then return false end
  local units = tvb(0, 1):uint() - 0x10
  if units < 4 or units > 15 or not types[tvb(1, 1):uint()] or tvb(2, 1):uint() >= 64
    or units * 16 + tvb(6, 2):uint() ~= tvb:reported_len() then return false end
  sluice.dissector(tvb, pinfo, root)
  return true
end

DissectorTable.get("udp.port"):add(MESSAGE_PORT, sluice)
sluice:register_heuristic("udp", recognise)
