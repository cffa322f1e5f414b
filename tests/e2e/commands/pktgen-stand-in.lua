#!/usr/bin/env lua5.4
-- Stands for Pktgen-DPDK with Lua, and for what its ports are cabled to: it sends at once, and everything comes back.
-- STAND_IN changes that: "slow" never gets beyond 1000 frames, "ends" does so in its second trial, "panics" before
-- the first, and "plain" has no Lua. "old" maps threads to ports like release 23.06, and the others like 24.10.
-- "lossy" receives at most 100 frames, and counts each one 16 times, as 24.10 does.
-- "totals" also receives at most 100, and has the counters of 26.02, which include 7 ARP requests.
-- "vf" has virtual functions: they refuse promiscuous mode, get their links late, and send only from their own address.
-- "announced" hears a gratuitous ARP request for 192.168.1.1 as soon as it processes ARP.
local mode = os.getenv("STAND_IN")
local given = {}
for i, word in ipairs(arg) do given[word] = arg[i + 1] or true end
if not os.execute("test -t 0") then error("the input is no terminal") end
if given["--help"] then
  print("  -f filename  Command file (.pkt) to execute" .. (mode == "plain" and "" or " or a Lua script (.lua) file"))
  print(mode == "old" and "<port-list>" or "<port>")
  os.exit(1)
end
if mode == "panics" then
  print("Copyright\r\n\27[1;31m!PANIC!: Cannot set MTU\27[0m\r\nbacktrace")
  os.exit(1)
end

-- Checks the threads of each port, and writes these arguments to the file STAND_IN_CORES.
local lcores = table.concat(arg, " "):match("%-%-lcores[= ](%S+)")
local mappings, ports_of = {}, {}
for i = 2, #arg do
  if arg[i - 1] == "-m" and arg[i]:find(".", 1, true) then
    local first, last = arg[i]:match(mode == "old" and "^%[(%d+)%-(%d+):%1%-%2%]%.%d$" or "^%[(%d+)%-(%d+)%]%.%d$")
    first = first or arg[i]:match("^(%d+)%.%d$")
    assert(first, "invalid mapping " .. arg[i])
    for thread = tonumber(first), tonumber(last or first) do
      assert(lcores:find("," .. thread .. "@"), "invalid thread " .. thread)
      ports_of[thread] = (ports_of[thread] or 0) + 1
    end
    table.insert(mappings, arg[i])
  end
end
assert(not (given["-P"] and table.concat(arg):find("net_virtio_user")), "Enabling promiscuous failed")
assert(#mappings == 2, "invalid number of mappings")
for _, ports in pairs(ports_of) do assert(ports == (mode == "old" and 2 or 1), "invalid ports for a thread") end
io.open(os.getenv("STAND_IN_CORES") or "/dev/null", "w"):write(lcores, " ", table.concat(mappings, " ")):close()

local cabled, capture = given["-s"]:match("(%d):(.*)")
assert(io.open(capture, "rb"):read(4) == string.pack("=I4", 0xa1b2c3d4), "not a classic pcap")

local count, sent, trials, seconds, is_sending = 0, 0, 0, 0, false
local function of_port(port, value) return {[tonumber(port)] = value} end
local function nothing() end
pktgen = {info = {Pktgen_Version = "Pktgen 0.0"}, screen = nothing, pcap = nothing, process = nothing, delay = nothing,
  quit = os.exit}
if mode == "lossy" then pktgen.info.Pktgen_Version = "Pktgen 24.10.3" end
function pktgen.totalPorts() return 2 end
function pktgen.clr() sent = 0 end
function pktgen.set(_, what, value) count = what == "count" and value or count end
function pktgen.start(port)
  assert(port == cabled, "this port has no capture")
  trials = trials + 1
  if mode == "ends" and trials == 2 then os.exit(1) end
  sent = mode == "slow" and math.min(count, 1000) or count
  is_sending = sent < count
end
function pktgen.stop() is_sending = false end
function pktgen.isSending(port) return of_port(port, is_sending and "y" or "n") end
function pktgen.linkState(port) return of_port(port, "<UP-25000-FD>") end
function pktgen.portStats(port, what)
  seconds = seconds + 1
  return of_port(port, {opackets = what == "rate" and seconds or port == cabled and sent or 0, imissed = 0})
end
function pktgen.pktStats(port)
  local counted = mode == "lossy" and math.min(sent, 100) * 16 or sent
  return of_port(port, {arp_pkts = 0, ip_pkts = port == cabled and 0 or counted, ipv6_pkts = 2})
end
function pktgen.portSizes(port)
  return of_port(port, {_128_255 = 0, _256_511 = 0, _512_1023 = 0, _1024_1518 = 0, jumbo = 0})
end

function pktgen.portInfo(port) return of_port(port, {info = {l2_l3_info = {src_mac = "02:b1:00:00:00:0a"}}}) end

if mode == "totals" then
  pktgen.pktStats, pktgen.portSizes = nil, nil
  function pktgen.portStats(port, what)
    assert(not what, "portStats, wrong number of arguments")
    local rx, tx = port == cabled and 0 or math.min(sent, 100), port == cabled and sent or 0
    return of_port(port, {curr = {ipackets = rx + 7, opackets = tx + 7, imissed = 0, oerrors = 0},
      qstats = {[0] = {ipackets = 7, opackets = 7}, {ipackets = rx, opackets = tx}}})
  end
elseif mode == "vf" then
  assert(not given["-P"], "Enabling promiscuous failed")
  local start, queries = pktgen.start, 0
  function pktgen.linkState(port)
    queries = queries + 1
    return of_port(port, queries > 40 and "<UP-25000-FD>" or "<--Down-->")
  end
  function pktgen.start(port)
    assert(queries > 40, "the link is down")
    assert(io.open(capture, "rb"):read(52):sub(47) == "\x02\xb1\0\0\0\x0a", "the source address is spoofed")
    start(port)
  end
end

if mode == "announced" then
  -- As in all supported releases, the range template takes its destination only when it is sent.
  local single, range, settings, sends_range = "192.168.1.1", "192.168.1.1", {inc = "0.0.0.1"}, false
  local start = pktgen.start
  function pktgen.set_ipaddr(_, which, address) single = which == "dst" and address or single end
  pktgen.range = {dst_ip = function(_, what, address) settings[what] = address end}
  function pktgen.set_range(_, state) sends_range = state == "on" end
  function pktgen.start(port)
    if not sends_range then return start(port) end
    assert(count == 1, "the range template would flood the network")
    range = settings.inc == "0.0.0.0" and settings.start or range
  end
  function pktgen.process() if single == "192.168.1.1" or range == "192.168.1.1" then os.exit(139) end end
end

load(io.open(given["-f"]):read("l"):match("^lua (.*)") or "")()
