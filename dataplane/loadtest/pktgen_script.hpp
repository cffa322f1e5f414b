// The script that runs inside Pktgen-DPDK. It judges nothing: it follows one order a line, and
// answers each with a line. PktgenProcess defines the names in capitals before it. Constant data.
#pragma once

#include <string_view>

namespace sluice::loadtest {

inline constexpr std::string_view kPktgenScript = R"lua(
local orders, answers = assert(io.open(ORDERS)), assert(io.open(ANSWERS, "w"))
local sender, receiver = tostring(SENDER), tostring(RECEIVER)
local function answer(...) answers:write(table.concat({...}, " "), "\n") answers:flush() end

-- Since release 23.10, Pktgen adds a port's counts by type and size once for each possible queue.
local release = pktgen.info.Pktgen_Version:match("%d[%d.]*") or ""
local overcount = release >= "24.05.1" and 16 or release >= "23.10" and 64 or 1
local function corrected(read, port)
  local counters = read(tostring(port))[port]
  return setmetatable({}, {__index = function(_, key) return (counters[key] or 0) // overcount end})
end

-- In the order of PktgenCounts. What has arrived is read first, before a queue can drain.
local function counts_by_type()
  local kinds = corrected(pktgen.pktStats, RECEIVER)
  local sizes = corrected(pktgen.portSizes, RECEIVER)
  local device = pktgen.portStats(receiver, "port")[RECEIVER]
  return pktgen.isSending(sender)[SENDER] == "y" and 1 or 0,
    pktgen.portStats(sender, "port")[SENDER].opackets,
    pktgen.portStats(sender, "rate")[SENDER].opackets,
    device.imissed, corrected(pktgen.pktStats, SENDER).arp_pkts, kinds.ip_pkts, kinds.ipv6_pkts,
    sizes._128_255 + sizes._256_511 + sizes._512_1023 + sizes._1024_1518 + sizes.jumbo,
    sizes.runt + sizes._64 + sizes._65_127, kinds.arp_pkts, device.ipackets or 0, 0
end

local function totals(port)
  local stats, received, sent = pktgen.portStats(tostring(port))[port], 0, 0
  for _, queue in pairs(stats.qstats) do
    received, sent = received + queue.ipackets, sent + queue.opackets
  end
  return {device = stats.curr, received = received, sent = sent}
end

-- Release 26.02 counts only totals. Each frame that it sends beyond those that were ordered answers
-- an ARP request, which is therefore not counted as a message.
local ordered = 0
local function counts_from_totals()
  local to, from = totals(RECEIVER), totals(SENDER)
  local arp, arp_at_sender = to.sent, from.received
  if SENDER == RECEIVER then
    arp = ordered > 0 and math.max(to.sent - ordered, 0) or 0
    arp_at_sender = arp
  end
  local is_current = from.device.opackets + from.device.oerrors >= from.sent and
    to.device.ipackets >= to.received
  return pktgen.isSending(sender)[SENDER] == "y" and 1 or 0, from.device.opackets, 0,
    to.device.imissed, arp_at_sender, math.max(to.received - arp, 0), 0, 0, 0, arp, 0,
    is_current and 1 or 0
end
local counts = pktgen.pktStats and counts_by_type or counts_from_totals

-- Returns -1 if the link is down.
local function mbps(port)
  return tonumber(pktgen.linkState(tostring(port))[port]:match("UP%-(%d+)")) or -1
end

-- While it processes ARP, Pktgen crashes on a gratuitous ARP request for the destination of a
-- port's single or range template. These start as 192.168.1.1 on port 0, and 192.168.0.1 on port 1.
-- The range template takes a new destination only when it is sent, so each port sends one frame.
local function replace_default_destinations()
  local ports, never_announced = sender .. "," .. receiver, "127.0.0.1"
  pktgen.set_ipaddr(ports, "dst", never_announced)
  pktgen.range.dst_ip(ports, "start", never_announced)
  pktgen.range.dst_ip(ports, "inc", "0.0.0.0")
  pktgen.set_range(ports, "on")
  pktgen.set(ports, "count", 1)
  pktgen.set(ports, "cycles", 1000000)
  pktgen.start(ports)
  for _ = 1, 500 do
    if pktgen.isSending(sender)[SENDER] ~= "y" and pktgen.isSending(receiver)[RECEIVER] ~= "y" then
      break
    end
    pktgen.delay(10)
  end
  pktgen.stop(ports)
  pktgen.set_range(ports, "off")
end

local follow = {}
function follow.clear() pktgen.clr() return counts() end
-- In older releases, the first port sets the pace of all. Pktgen's "rate" would be a share of the
-- link's speed, which software ports only pretend to have.
function follow.pace(cycles) pktgen.set("all", "cycles", cycles) return counts() end
function follow.start(frames)
  ordered = frames
  pktgen.set(sender, "count", frames)
  pktgen.start(sender)
  return counts()
end
function follow.stop() pktgen.stop(sender) return counts() end
follow.look = counts
-- Pktgen asks for the links only when it draws its screen.
function follow.link()
  pktgen.screen("on")
  pktgen.delay(1200)
  pktgen.screen("off")
  return mbps(SENDER), mbps(RECEIVER)
end
function follow.mac()
  if not pktgen.portInfo then return "" end
  return (pktgen.portInfo(sender)[SENDER].info.l2_l3_info.src_mac:gsub(":", ""))
end
function follow.greet()
  if pktgen.totalPorts() <= math.max(SENDER, RECEIVER) then error("a device is missing", 0) end
  if not pcall(counts) then
    error("the counters of this release are unknown; use release 23.06.1, 24.10.3 or 26.02", 0)
  end
  pktgen.screen("off")
  if pktgen.range then replace_default_destinations() end
  pktgen.set(sender, "burst", BURST)
  pktgen.pcap(sender, "enable")
  pktgen.process("all", "enable")  -- answers ARP for every address
  pktgen.delay(100)
  return io.open("/proc/self/stat"):read("n"), pktgen.pktStats and 0 or 1,
    pktgen.info.Pktgen_Version
end

local function failure(why) return "error " .. why end
for line in orders:lines() do
  local order, number = line:match("(%a+) ?(%d*)")
  answer(select(2, xpcall(follow[order], failure, tonumber(number))))
end
pktgen.stop(sender)
pktgen.quit()
)lua";

}  // namespace sluice::loadtest
