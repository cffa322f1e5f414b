-- Wireshark dissector of Sluice messages: the envelope, what agents and routers tell each other, and the frames of the
-- agents' library. It recognises messages on UDP port 7600, and well-formed ones on every port. The layouts are those
-- of include/sluice/wire/envelope.hpp, options.hpp, trace_context.hpp, frame.hpp, heartbeat.hpp and link_probe.hpp, and of
-- include/sluice/agent/agent.proto.

local MESSAGE_PORT = 7600
local ENVELOPE_BYTES = 64
local FRAME_BYTES = 56
local FRAME_MESSAGE_TYPE = 0xffff
local REGISTER_REPLY, RESOLVE_REPLY, NOTICE, LINK_PROBE, LOAD = 2, 5, 6, 9, 10
local HEARTBEAT, HEARTBEAT_REPLY = 11, 12
local PIECE, ACKNOWLEDGEMENT, OFFER, ACCEPT, REFUSE, AT_WORK = 1, 2, 3, 4, 5, 7
local COMPRESSED, ENCRYPTED = 16, 32
local SEAL, HELLO, WELCOME, TRACE, TRACE_STATE, JOB, STAND_IN = 1, 2, 3, 4, 5, 6, 7

local types = {[0] = "data", "register", "register-reply", "unregister", "resolve", "resolve-reply", "notice", "echo",
  "echo-reply", "link-probe", "load", "heartbeat", "heartbeat-reply"}
local heartbeat_states = {[0] = "renewed", "register", "no control plane", "busy", "reported"}
local reasons = {[0] = "none", "unknown destination", "unreachable", "expired", "hop limit reached", "tenant denied",
  "rate limited", "congested", "too big", "source denied", "too many members", "refused by a rule"}
local kinds = {"piece", "acknowledgement", "offer", "accept", "refuse", "cancel", "at work", "probe"}
local refusals = {[0] = "none", "busy", "too large", "expired", "restarted", "abandoned", "clock", "no key",
  "damaged", "superseded", "denied"}
local option_kinds = {"seal", "hello", "welcome", "trace", "trace state", "job", "stand-in"}
local seal_modes = {[0] = "off", "offered", "required"}
local statuses = {[0] = "OK", "BAD_REQUEST", "UNKNOWN_TENANT", "BAD_TOKEN", "BAD_TIME", "CONFLICT", "LIMIT",
  "NOT_FOUND", "NOT_READY", "UNAVAILABLE"}

local sluice = Proto("sluice", "Sluice")
local fields = {}  -- name without "sluice." -> ProtoField

local function define(name, kind, title, ...)
  fields[name] = ProtoField[kind]("sluice." .. name, title, ...)
end

-- Headers: name, offset, bytes, and the arguments of define(). All numbers are in network byte order.
local function header(prefix, rows)
  for _, row in ipairs(rows) do
    row[1] = prefix .. row[1]
    define(row[1], table.unpack(row, 4))
  end
  return rows
end

local envelope = header("", {
  {"version", 0, 1, "uint8", "Version", base.DEC, nil, 0xf0},
  {"header_units", 0, 1, "uint8", "Header length in units of 16 bytes", base.DEC, nil, 0x0f},
  {"type", 1, 1, "uint8", "Type", base.DEC, types},
  {"flags", 2, 1, "uint8", "Flags", base.HEX},
  {"flags.capability", 2, 1, "bool", "To a capability", 8, nil, 1},
  {"flags.all_members", 2, 1, "bool", "To all members", 8, nil, 2},
  {"flags.trace", 2, 1, "bool", "Trace", 8, nil, 4},
  {"flags.notify", 2, 1, "bool", "Notify the sender", 8, nil, 8},
  {"flags.compressed", 2, 1, "bool", "Compressed", 8, nil, COMPRESSED},
  {"flags.encrypted", 2, 1, "bool", "Encrypted", 8, nil, ENCRYPTED},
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
define("option.channel", "uint32", "The receiver's number of the channel", base.HEX)
define("option.counter", "uint64", "Counter")
define("option.tag", "bytes", "Tag")
define("option.trace_flags", "uint8", "Trace flags", base.HEX)
define("option.trace_id", "bytes", "Trace id")
define("option.parent_id", "bytes", "Parent id")
define("option.traceparent", "string", "traceparent")
define("option.tracestate", "string", "tracestate")
define("option.stand_in", "string", "Name of the stand-in")
define("option.job", "guid", "Job")
define("option.attempt", "uint32", "Attempt")
define("option.token", "uint64", "Token of the attempt")
define("handshake", "bytes", "Handshake of Noise IX")
define("payload", "bytes", "Payload")
define("undelivered", "none", "Undelivered message")
define("load", "uint16", "Load of the agent, 0 to 255")
define("heartbeat.ticket", "bytes", "Ticket")
define("heartbeat.selectors", "uint16", "Digest of the selectors", base.HEX)
define("heartbeat.report", "uint16", "Number of the report")
define("heartbeat.interval_s", "uint32", "Interval of reports in s")
define("heartbeat.state", "uint16", "State", base.DEC, heartbeat_states, 0xff)
define("heartbeat.leaving", "bool", "The router is leaving", 16, nil, 0x100)
define("heartbeat.wait_ms", "uint32", "Wait in ms")
define("link_probe.hears_you", "bool", "Hears the receiver", 16, nil, 1)
define("link_probe.stops", "bool", "Stops", 16, nil, 2)
define("link_probe.ends", "bool", "Ends probes", 16, nil, 4)
define("link_probe.answers_flow_probes", "bool", "Answers flow probes", 16, nil, 8)
define("link_probe.interval_ms", "uint16", "Interval in ms", base.DEC, nil, 0xfff0)

local frame = header("frame.", {
  {"version", 0, 1, "uint8", "Version", base.DEC, nil, 0xf0},
  {"kind", 0, 1, "uint8", "Kind", base.DEC, kinds, 0x0f},
  {"flags", 1, 1, "uint8", "Flags", base.HEX},
  {"flags.reply", 1, 1, "bool", "Reply", 8, nil, 1},
  {"flags.part", 1, 1, "bool", "Part", 8, nil, 2},
  {"flags.last_part", 1, 1, "bool", "No part follows", 8, nil, 4},
  {"flags.answer_wanted", 1, 1, "bool", "Answer wanted, or scaled window of a part", 8, nil, 8},
  {"flags.error", 1, 1, "bool", "Text of an error", 8, nil, 16},
  {"flags.more", 1, 1, "bool", "Parts follow", 8, nil, 32},
  {"flags.again", 1, 1, "bool", "The next request needs no offer, or targeted offer", 8, nil, 64},
  {"message_type", 2, 2, "uint16", "Message type"},
  {"packet", 4, 4, "uint32", "Packet"},
  {"incarnation", 8, 8, "uint64", "Incarnation"},
  {"next", 16, 4, "uint32", "Next packet expected"},
  {"heard", 20, 4, "uint32", "Incarnation heard"},
  {"map", 24, 8, "uint64", "Packets that have arrived", base.HEX},
  {"transfer", 32, 8, "uint64", "Transfer, or allowance"},
  {"offset", 40, 4, "uint32", "Offset"},
  {"size", 44, 4, "uint32", "Size of the message"},
  {"extra", 48, 4, "uint32", "Extra"},
  {"credit", 52, 2, "uint16", "Credit in KiB"},
  {"key", 54, 2, "uint16", "Key"},
})
define("frame", "none", "Frame of the library")
define("frame.refusal", "uint32", "Refused because", base.DEC, refusals)
define("frame.time_left_ms", "uint32", "Time left in ms")
define("frame.part", "uint32", "Number of the part")
define("frame.understands", "uint32", "Understands compressed messages (1), messages in parts (2)")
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
  RecordQuery = {{"selectors", "ids"}, {"after", "bytes"}, {"lease", "bool"}, {"released", "wide"}},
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
    {"fields", "bytes"}, {"lease_ms", "number"}, {"recall", "wide"}, {"stalled", "bool"}},
  Member = {{"id", "ids"}, {"name", "string"}, {"tenant", "number"}, {"available", "bool"},
    {"capabilities", "string"}},
  CallReport = {{"rows", "CallRow"}, {"delay_ms", "number"}},
  CallRow = {{"kind", "number"}, {"target", "number"}, {"name", "string"}, {"tool", "string"}, {"calls", "number"},
    {"failed", "bytes"}, {"waited", "bytes"}, {"waited_sum_us", "long"}, {"taken", "bytes"}, {"taken_sum_us", "long"},
    {"members", "bytes"}, {"calls_at_other_members", "number"}, {"last_error", "CallError"},
    {"client_errors", "number"}, {"period_ms", "number"}, {"abandoned", "number"}, {"open", "number"},
    {"overdue", "number"}},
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
local function prefix_of(message)
  return message:gsub("(%l)(%u)", "%1_%2"):lower()
end
for message, rows in pairs(messages) do
  define(prefix_of(message), "none", message)
  for _, row in pairs(rows) do
    local name = prefix_of(message) .. "." .. row[1]
    local title = row[1]:gsub("_", " ")
    if row[2] == "status" or row[2] == "seal" then
      define(name, "uint32", title, base.DEC, row[2] == "seal" and seal_modes or statuses)
    elseif field_types[row[2]] then
      define(name, field_types[row[2]], title)
    end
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

-- Dissectors of programs' own payloads: `DissectorTable.get("sluice.message_type"):add(42, my_protocol)`.
local programs = DissectorTable.new("sluice.message_type", "Sluice message type", ftypes.UINT16, base.DEC, sluice)
local json = Dissector.get("json")

local function show_header(rows, tvb, at, tree)
  local flags
  for _, row in ipairs(rows) do
    local parent = row[1]:find("flags.", 1, true) and flags or tree
    local item = parent:add(fields[row[1]], tvb(at + row[2], row[3]))
    if row[1]:find("flags$") then flags = item end
  end
end

-- Wireshark with Lua 5.4 has `bit` only, older ones with Lua 5.2 have both.
local band = (bit or bit32).band

local function has(flags, flag)
  return band(flags, flag) ~= 0
end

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
    if not wire then
      tree:add_proto_expert_info(malformed, message .. " ends within a field")
      return false
    end
    local row = rows[number]
    if not row or wire ~= (wire_types[row[2]] or LENGTH) then
      tree:add(fields["unknown_field"], tvb(at, first + bytes - at))
    elseif not show_value(row[2], prefix .. "." .. row[1], tvb, first, bytes, value, tree) then
      tree:add_proto_expert_info(malformed, prefix .. "." .. row[1] .. " is malformed")
    elseif row[2] == "status" then
      summary = statuses[value] or tostring(value)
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

-- `whole`: it is not only a piece of a message, and can be read.
local function show_payload(message_type, whole, tvb, at, size, pinfo, tree, root)
  if size == 0 then return end
  tree:add(fields["payload"], tvb(at, size))
  if not whole then return end
  local dissector = programs:get_dissector(message_type) or looks_like_json(tvb, at, size) and json
  if dissector then dissector:call(tvb(at, size):tvb(), pinfo, root) end
end

local function show_sealed(tvb, at, size, tree)
  if size < 40 then
    tree:add_proto_expert_info(malformed, "An encrypted payload has at least 40 bytes, this one has " .. size)
    return
  end
  tree:add(fields["frame.seal_start"], tvb(at, 16))
  tree:add(fields["frame.seal_counter"], tvb(at + 16, 8))
  if size > 40 then tree:add(fields["payload"], tvb(at + 24, size - 40)) end
  tree:add(fields["frame.seal_tag"], tvb(at + size - 16, 16))
end

local function show_extra(kind, flags, extra, tree)
  local name = "frame.time_left_ms"
  if kind == REFUSE then
    name = "frame.refusal"
  elseif (kind == ACKNOWLEDGEMENT or kind == ACCEPT) and extra:uint() ~= 0 then
    name = "frame.understands"
  elseif has(flags, 2) then
    name = "frame.part"
  elseif has(flags, 1) or (kind ~= PIECE and kind ~= OFFER) or extra:uint() == 0 then
    return
  end
  tree:add(fields[name], extra):set_generated()
end

-- Returns a text for the list of packets. `option`: the kind of the option that belongs to a channel, if any.
local function show_frame(tvb, at, size, envelope_flags, option, pinfo, parent, root)
  local tree = parent:add(fields["frame"], tvb(at, FRAME_BYTES))
  show_header(frame, tvb, at, tree)
  local kind, flags = tvb(at, 1):uint() % 16, tvb(at + 1, 1):uint()
  local offset, whole = tvb(at + 40, 4):uint(), tvb(at + 44, 4):uint()
  show_extra(kind, flags, tvb(at + 48, 4), tree)
  local text = kinds[kind]
  if kind == PIECE or kind == OFFER then
    local is_request = has(flags, 8) and not has(flags, 2)
    text = text .. (has(flags, 1) and " of reply " or is_request and " of request " or " of message ")
      .. tostring(tvb(at + 32, 8):uint64())
  elseif kind ~= ACKNOWLEDGEMENT and kind < AT_WORK then
    text = text .. ", transfer " .. tostring(tvb(at + 32, 8):uint64())
  end
  if flags >= 128 then tree:add_proto_expert_info(malformed, "Flags that must be 0 are set") end

  local sealed = tvb(at + 54, 2):uint() ~= 0 or has(envelope_flags, ENCRYPTED)
  local message_type = tvb(at + 2, 2):uint()
  at, size = at + FRAME_BYTES, size - FRAME_BYTES
  if option == HELLO or option == WELCOME then
    if size > 0 then parent:add(fields["handshake"], tvb(at, size)) end
    return option_kinds[option]
  elseif option == SEAL and has(envelope_flags, ENCRYPTED) then
    show_payload(message_type, false, tvb, at, size, pinfo, parent, root)
    return text
  elseif sealed then
    show_sealed(tvb, at, size, tree)
  elseif kind == ACKNOWLEDGEMENT and size >= 8 then
    tree:add(fields["frame.ack_delay_us"], tvb(at, 4))
    tree:add(fields["frame.share"], tvb(at + 4, 4))
  elseif kind == AT_WORK then
    for i = at, at + size - 8, 8 do tree:add(fields["frame.working"], tvb(i, 8)) end
    if size % 8 ~= 0 then tree:add_proto_expert_info(malformed, "The list of transfers ends within a number") end
  elseif kind == PIECE and size >= whole + FRAME_BYTES and tvb(at + whole, 1):uint() == 16 + PIECE then
    show_payload(message_type, true, tvb, at, whole, pinfo, parent, root)
    return text .. "; " .. show_frame(tvb, at + whole, size - whole, envelope_flags, option, pinfo, parent, root)
  else
    if (kind == PIECE or kind == OFFER) and offset + size > whole then
      tree:add_proto_expert_info(malformed, "The piece ends behind the end of the message")
    end
    local all = offset == 0 and size == whole and not has(envelope_flags, COMPRESSED)
    show_payload(message_type, all, tvb, at, size, pinfo, parent, root)
  end
  if kind == PIECE and size < whole then text = text .. ", from byte " .. offset .. " of " .. whole end
  return text
end

local function show_trace(tvb, at, tree)
  local flags, trace, parent = tvb(at + 2, 1), tvb(at + 8, 16), tvb(at + 24, 8)
  tree:add(fields["option.trace_flags"], flags)
  tree:add(fields["option.trace_id"], trace)
  tree:add(fields["option.parent_id"], parent)
  local function hex(range) return range:bytes():tohex(true) end
  local text = table.concat({"00", hex(trace), hex(parent), hex(flags)}, "-")
  tree:add(fields["option.traceparent"], tvb(at, 32), text):set_generated()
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
    if kind == TRACE_STATE then
      item:add(fields["option.tracestate"], tvb(at + 2, size - 2))
    elseif kind == STAND_IN then
      item:add(fields["option.stand_in"], tvb(at + 2, size - 2))
    elseif option_kinds[kind] and size ~= ((kind == SEAL or kind == TRACE or kind == JOB) and 32 or 16) then
      item:add_proto_expert_info(malformed, "The option has a wrong length")
    elseif kind == JOB then
      item:add(fields["option.attempt"], tvb(at + 4, 4))
      item:add(fields["option.token"], tvb(at + 8, 8))
      item:add(fields["option.job"], tvb(at + 16, 16))
    elseif kind == TRACE then
      show_trace(tvb, at, item)
    elseif option_kinds[kind] then
      first = first or kind
      if kind ~= HELLO then item:add(fields["option.channel"], tvb(at + 4, 4)) end
      if kind == SEAL then
        item:add(fields["option.counter"], tvb(at + 8, 8))
        item:add(fields["option.tag"], tvb(at + 16, 16))
      end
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
  if size < ENVELOPE_BYTES then
    tree:add_proto_expert_info(malformed, "A notice has the 64 bytes of an envelope, this one has " .. size)
  else
    show_envelope(tvb, at, tree:add(fields["undelivered"], tvb(at, ENVELOPE_BYTES)))
  end
  return reasons[tvb(5, 1):uint()] or "unknown reason"
end

local function show_by_type(type, tvb, at, size, pinfo, tree, root)
  local option = show_options(tvb, at, tree)
  if type == 0 then return show_data(tvb, at, size, option, pinfo, tree, root) end
  if payload_of[type] then return show_control(type, tvb, at, size, tree) end
  if type == NOTICE then return show_notice(tvb, at, size, tree) end
  local value = tvb(10, 2)
  if type == LOAD then
    tree:add(fields["load"], value)
    return tostring(value:uint())
  elseif type == HEARTBEAT then
    tree:add(fields["heartbeat.ticket"], tvb(16, 16))
    if size > 0 then
      tree:add(fields["heartbeat.report"], value)
      tree:add(fields["heartbeat.interval_s"], tvb(52, 4))
      return show_message("CallReport", tvb, at, size, tree) and "report of calls"
    end
    tree:add(fields["heartbeat.selectors"], value)
  elseif type == HEARTBEAT_REPLY then
    tree:add(fields["heartbeat.state"], value)
    tree:add(fields["heartbeat.leaving"], value)
    tree:add(fields["heartbeat.wait_ms"], tvb(52, 4))
    return heartbeat_states[value:uint() % 256] or "unknown state"
  elseif type == LINK_PROBE then
    for _, name in ipairs({"hears_you", "stops", "ends", "answers_flow_probes", "interval_ms"}) do
      tree:add(fields["link_probe." .. name], value)
    end
  end
  if size > 0 then tree:add(fields["payload"], tvb(at, size)) end
  return ""
end

-- Returns offset and size of the payload, or nil if it cannot be shown.
local function check(tvb, tree)
  local captured, sent = tvb:captured_len(), tvb:reported_len()
  local start = tvb(0, 1):uint() % 16 * 16
  local size = tvb(6, 2):uint()
  if math.floor(tvb(0, 1):uint() / 16) ~= 1 then
    tree:add_proto_expert_info(malformed, "Unknown version")
  elseif start < ENVELOPE_BYTES then
    tree:add_proto_expert_info(malformed, "The header is shorter than 64 bytes")
  elseif start + size > sent then
    tree:add_proto_expert_info(malformed, string.format(
      "Header and payload have %d bytes, but the datagram has %d", start + size, sent))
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
  if not types[type] then tree:add_proto_expert_info(malformed, "Unknown type") end
  if tvb(2, 1):uint() >= 64 then tree:add_proto_expert_info(malformed, "Flags that must be 0 are set") end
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
    or units * 16 + tvb(6, 2):uint() ~= tvb:reported_len() then
    return false
  end
  sluice.dissector(tvb, pinfo, root)
  return true
end

DissectorTable.get("udp.port"):add(MESSAGE_PORT, sluice)
sluice:register_heuristic("udp", recognise)
