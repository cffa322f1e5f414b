// Texts, tables and captures in all their forms: what is written is read back, whatever the
// encoding, separator or container, and damaged files end with a reason.
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <zlib.h>

#include <bit>
#include <random>
#include <string>
#include <vector>

#include "config/formats/capture.hpp"
#include "config/formats/table.hpp"
#include "sluice/wire/inet.hpp"
#include "tests/support/rounds.hpp"

namespace sluice::config::formats_test {
namespace {

using std::string_literals::operator""s;
using Texts = std::vector<std::string>;

// A file in memory.
class Saved {
 public:
  explicit Saved(std::string_view bytes) : file_(::memfd_create("saved", MFD_CLOEXEC)) {
    EXPECT_EQ(::write(file_.get(), bytes.data(), bytes.size()), std::ssize(bytes));
  }
  std::string path() const { return "/dev/fd/" + std::to_string(file_.get()); }
  // Returns a message with "F" for the name of the file.
  std::string named(const std::string& message) const {
    return message.starts_with(path()) ? "F" + message.substr(path().size()) : message;
  }

 private:
  UniqueFd file_;
};

std::string text_in(std::string_view bytes, std::size_t max_bytes = 1 << 20) {
  const Saved file(bytes);
  const auto text = read_text(file.path(), max_bytes);
  return text ? *text : file.named(text.error().message());
}

std::string encoded(std::u32string_view text, std::size_t unit_bytes, bool is_big_endian) {
  std::string out;
  const auto add = [&](std::uint32_t unit) {
    for (std::size_t i = 0; i < unit_bytes; ++i)
      out += static_cast<char>(unit >> 8 * (is_big_endian ? unit_bytes - 1 - i : i));
  };
  for (const std::uint32_t c : text) {
    if (unit_bytes == 1) {
      text_detail::append_utf8(out, c);
    } else if (unit_bytes == 2 && c > 0xffff) {
      add(0xd800 + ((c - 0x10000) >> 10));
      add(0xdc00 + (c & 0x3ff));
    } else {
      add(c);
    }
  }
  return out;
}

// The texts have several pieces, so characters and line ends lie across their borders.
TEST(TextFiles, EveryEncodingAndLineEndGivesTheSameText) {
  for (std::uint32_t seed = 1; seed <= test::rounds(24U); ++seed) {
    std::minstd_rand random(seed);
    const std::u32string_view line_end = std::array{U"\n", U"\r\n", U"\r"}[seed % 3];
    std::u32string saved = U"ab";
    std::u32string wanted = saved;
    for (int i = 0; i < 100'000; ++i) {
      const char32_t c = U"aü€😀\n\n"[random() % 6];
      saved += c == U'\n' ? line_end : std::u32string_view(&c, 1);
      wanted += c == U'\n' && line_end.size() == 2 ? line_end : std::u32string_view(&c, 1);
    }
    if (random() % 2 == 0) saved.insert(0, U"\ufeff");
    const std::string bytes = encoded(saved, std::size_t{1} << seed / 3 % 3, random() % 2 == 0);
    ASSERT_TRUE(text_in(bytes) == encoded(wanted, 1, false)) << "seed " << seed;
    ASSERT_TRUE(to_utf8(bytes) == encoded(wanted, 1, false)) << "seed " << seed;
  }
}

TEST(TextFiles, OtherFilesAreRefusedWithTheCause) {
  EXPECT_EQ(text_in("abc\nde\0f"s), "F is not a text file: line 2 has a zero byte");
  EXPECT_EQ(text_in("PK\3\4....."),
            "F is a workbook or a ZIP archive; unpack it, or save it as text");
  EXPECT_EQ(text_in(std::string(1025, 'a'), 1024), "F is too large: the limit is 1 KiB");
  EXPECT_EQ(text_in("abc", 3), "abc");
  EXPECT_EQ(read_text("/", 9).error().message(), "/ is a directory, not a file");
  EXPECT_EQ(read_data("/dev/zero", 100).error().message(),
            "/dev/zero is too large: the limit is 100 bytes");
  EXPECT_EQ(read_text("/no\x1b[2J", 9).error().message(),
            "/no?[2J cannot be read: No such file or directory");
  EXPECT_EQ(read_only_value(Saved("# ours\r  a#b  # since May\r").path()).value(), "a#b");
}

// ---- tables ------------------------------------------------------------------------------------

// "LINE:CELL|CELL|..." for each row of a table of agents.
Texts rows_in(std::string_view bytes) {
  const Saved saved(bytes);
  auto file = TextFile::open(saved.path(), kMaxImportBytes).value();
  TableReader table(file, agent_columns(true));
  if (auto ok = table.find_agents(); !ok) return {saved.named(ok.error().message())};
  Texts rows;
  if (!table.warning().empty()) rows.push_back(table.warning());
  for (;;) {
    const auto more = table.next();
    if (!more) rows.push_back(saved.named(more.error().message()));
    if (!more || !*more) return rows;
    std::string row = std::to_string(table.line()) + ":" + std::string(table.problem());
    for (std::size_t i = 0; i < 4 && table.problem().empty(); ++i)
      row.append(table.cell(i).text) += '|';
    rows.push_back(row.append(table.problem().empty() ? table.surplus().text : ""));
  }
}

TEST(Tables, AgentsInEveryForm) {
  for (const char* text : {
           "# name tenant endpoint\n\na/b/c/d 1\t\te x,y # z",
           "#\r\ra/b/c/d\u00a01 e \"x,y\"\r",
           "Our fleet\nname  tenant  endpoint  capabilities\na/b/c/d 1 e x,y\n",
           "\nname\t\ttenant\tendpoint\tcapabilities\na/b/c/d\t1\te\tx,y\n",
           "sep=;\nNote;Capabilities;Address;Tenant;Name\n;x,y;e;1;a/b/c/d\n;;;;\n",
           "id,name,tenant,endpoint,capabilities\n# a, \"b\n7,a/b/c/d,1,e,\"x,y\",,\n",
           "\nname|tenant|endpoint|capabilities\na/b/c/d | 1 | e | x,y\u00a0\n",
           "\n#name,tenant,endpoint\n\"a/b/c/d\",\"1\",\"e\",\"x,y\"\r\n",
           "name;tenant;endpoint;capabilities\nName;tenant;endpoint;capabilities\na/b/c/d;1;e;x,y",
       }) {
    EXPECT_EQ(rows_in(text), Texts{"3:a/b/c/d|1|e|x,y|"}) << text;
  }
}

TEST(Tables, WhatIsDoubtfulIsNamed) {
  EXPECT_EQ(rows_in("name,tenant,endpoint,capabilites\na,1,e,x,y"),
            (Texts{"the header has no column capabilities, and the column 'capabilites' is ignored",
                   "2:a|1|e||y"}));
  EXPECT_EQ(rows_in("name,tenant,endpoint,Tenant\n"),
            Texts{"the header has the column tenant twice; the first one is used"});
  EXPECT_EQ(rows_in("name,tenant,endpoint\n\"a,1,e\nb,1,e\n\"c\",1,e\n\"d\"x,1,e\n\"e,1,e\nf,1,e"),
            (Texts{"2:a quoted value has no closing quote", "3:b|1|e||", "4:c|1|e||",
                   "5:text follows a quoted value", "6:a quoted value has no closing quote",
                   "7:f|1|e||"}));
  EXPECT_EQ(rows_in("\n" + std::string(2 * kMaxRowBytes, 'a')),
            Texts{"F: line 2 is longer than 1 MiB"});
}

TEST(Tables, WhatIsWrittenByRfc4180IsReadBack) {
  for (std::uint32_t seed = 1; seed <= test::rounds(16U); ++seed) {
    std::minstd_rand random(seed);
    const std::string separator(1, ",;\t|"[seed % 4]);
    const std::string line_end = seed / 4 % 2 == 0 ? "\n" : "\r\n";
    std::string text = "name";
    for (const char* name : {"tenant", "endpoint", "capabilities"})
      text.append(separator).append(name);
    Texts wanted;
    for (std::int64_t line = 2; text.size() < 3 * InputFile::kPieceBytes; ++line) {
      std::string row = std::to_string(line) + ":";
      for (int i = 0; i < 4; ++i) {
        std::string cell = "x";
        while (random() % 4 != 0)
          cell += "ab#\",;\t| \n"[random() % 10];
        line += std::ranges::count(cell, '\n');
        row.append(cell) += '|';
        const bool is_quoted = cell.find_first_not_of("xab#") != cell.npos || random() % 2 == 0;
        text.append(i == 0 ? line_end : separator).append(is_quoted ? "\"" : "");
        for (const char c : cell)
          text.append(c == '"' ? 2 : 1, c);
        text += is_quoted ? "\"" : "";
      }
      wanted.push_back(row);
    }
    ASSERT_TRUE(rows_in(text) == wanted) << "seed " << seed;
  }
}

TEST(Tables, AnyTextEndsWithRisingLines) {
  std::minstd_rand random(1);
  for (unsigned round = 0; round < test::rounds(2000U); ++round) {
    std::string text = std::array{"", "name,tenant,endpoint\n", "a/b/c/d;"}[round % 3];
    for (auto i = random() % 60; i > 0; --i)
      text += "a\"\",;\t \n\r#\xc2\xa0\xe2\x80"[random() % 14];
    int line = 0;
    for (const std::string& row : rows_in(text))
      ASSERT_LT(std::exchange(line, std::stoi(row)), std::stoi(row)) << text;
  }
}

// ---- captures ----------------------------------------------------------------------------------

std::string words(std::initializer_list<std::size_t> numbers, bool is_swapped = false) {
  std::string bytes;
  for (const std::size_t number : numbers) {
    const auto word = static_cast<std::uint32_t>(number);
    bytes.append(4, '\0');
    store(bytes.data() + bytes.size() - 4, is_swapped ? std::byteswap(word) : word);
  }
  return bytes;
}

const std::string kUdp = "\x04\xd2\x1d\xb0\0\0\0\0hello"s;  // to port 7600
const std::string kIpv4 = "\x45\0\0\0\0\0\0\0\x40\x11"s + std::string(10, '\0') + kUdp;
const std::string kFrame = std::string(12, '\2') + "\x08\0"s + kIpv4;

std::string ipv6(char next, const std::string& rest) {
  return "\x60\0\0\0\0\0"s + next + std::string(33, '\0') + rest;
}

std::string pcap(const std::string& frame, std::size_t link_type = 1, bool is_swapped = false,
                 std::size_t magic = 0xa1b2c3d4) {
  return words({magic, 0x40002, 0, 0, 65535, link_type, 1, 2, frame.size(), frame.size()},
               is_swapped) +
         frame;
}

std::string block(std::size_t kind, std::string body, bool is_swapped) {
  body.resize((body.size() + 3) / 4 * 4);
  return words({kind, body.size() + 12}, is_swapped) + body + words({body.size() + 12}, is_swapped);
}

// Two interfaces of different kinds, an unknown block, and each kind of block with a frame.
std::string pcapng(bool is_swapped) {
  const auto half = [&](std::size_t number) { return is_swapped ? number << 16 : number; };
  const auto with = [&](std::size_t kind, std::initializer_list<std::size_t> numbers,
                        const std::string& rest) {
    return block(kind, words(numbers, is_swapped) + rest, is_swapped);
  };
  return with(0x0a0d0d0a, {0x1a2b3c4d, half(1), 0, 0}, "") + with(1, {half(1), 0}, "") +
         with(1, {half(101), 0}, "") + with(0xbad, {7}, "") +
         with(6, {1, 0, 0, kIpv4.size(), kIpv4.size()}, kIpv4) + with(3, {kFrame.size()}, kFrame) +
         with(2, {half(1), 0, 0, kIpv4.size(), kIpv4.size()}, kIpv4);
}

std::string gzip(std::string bytes) {
  z_stream stream{};
  EXPECT_EQ(deflateInit2(&stream, 1, Z_DEFLATED, MAX_WBITS + 16, 8, Z_DEFAULT_STRATEGY), Z_OK);
  std::string packed(bytes.size() + 100, '\0');
  stream.next_in = reinterpret_cast<Bytef*>(bytes.data());
  stream.avail_in = static_cast<uInt>(bytes.size());
  stream.next_out = reinterpret_cast<Bytef*>(packed.data());
  stream.avail_out = static_cast<uInt>(packed.size());
  EXPECT_EQ(::deflate(&stream, Z_FINISH), Z_STREAM_END);
  packed.resize(stream.total_out);
  ::deflateEnd(&stream);
  return packed;
}

// The number of datagrams that say hello, the reasons for the other frames, and the warning.
std::string found_in(std::string_view bytes) {
  const Saved file(bytes);
  std::uint64_t found = 0;
  const auto read = read_capture(file.path(), [&](const CapturedFrame& frame) -> Result<LeftOut> {
    const auto datagram = find_datagram(frame);
    if (!datagram) return datagram.error();
    if (datagram->port != 7600 || datagram->payload != "hello") return LeftOut::kNoMessage;
    ++found;
    return LeftOut::kNot;
  });
  if (!read) return file.named(read.error().message());
  std::string text = std::to_string(found);
  for (const auto& reason : read->left_out) {
    text.append(" ").append(reason.name);
    found += reason.frames;
  }
  EXPECT_EQ(found, read->frames) << "each frame is used or has a reason";
  return read->warning.empty() ? text : text + " " + file.named(read->warning);
}

TEST(Captures, EveryContainer) {
  for (const bool is_swapped : {false, true}) {
    EXPECT_EQ(found_in(pcap(kFrame, 1, is_swapped)), "1");
    EXPECT_EQ(found_in(pcap(kFrame, 1, is_swapped, 0xa1b23c4d)), "1");
    EXPECT_EQ(found_in(pcap(kFrame, 1, is_swapped, 0xa1b2cd34).insert(40, 8, '\0')), "1");
    EXPECT_EQ(found_in(pcapng(is_swapped) + pcapng(!is_swapped)), "6");
  }
  EXPECT_EQ(found_in(gzip(pcapng(false)) + gzip(pcapng(true))), "6");
  std::string many = pcap(kFrame);
  const std::string record = many.substr(24);
  for (int i = 1; i < 20'000; ++i)
    many += record;
  EXPECT_EQ(found_in(many), "20000");
  EXPECT_EQ(found_in(gzip(many)), "20000");
}

TEST(Captures, EveryLinkAndHeader) {
  const std::string macs(12, '\2');
  EXPECT_EQ(found_in(pcap(kIpv4, 101)), "1");
  EXPECT_EQ(found_in(pcap("\2\0\0\0"s + kIpv4, 0)), "1");
  EXPECT_EQ(found_in(pcap(std::string(14, '\0') + "\x08\0"s + kIpv4, 113)), "1");
  EXPECT_EQ(found_in(pcap("\x08" + std::string(19, '\0') + kIpv4, 276)), "1");
  EXPECT_EQ(found_in(pcap(macs + "\x88\xa8\0\1\x81\0\0\2\x86\xdd"s + ipv6(17, kUdp))), "1");
  EXPECT_EQ(found_in(pcap(ipv6(60, "\x11\0\0\0\0\0\0\0"s + kUdp), 229)), "1");
  EXPECT_EQ(found_in(pcap(ipv6(44, kUdp), 229)), "0 fragment");
  EXPECT_EQ(found_in(pcap(ipv6(6, kUdp), 229)), "0 not_udp");
  EXPECT_EQ(found_in(pcap(kFrame, 105)), "0 link_type");
  EXPECT_EQ(found_in(pcap(kFrame.substr(0, 30)).replace(36, 4, words({99}))), "0 cut");
}

TEST(Captures, AFileThatEndsAnywhereSaysSo) {
  const std::string file = pcap(kFrame);
  for (std::size_t bytes = 1; bytes < file.size(); ++bytes) {
    EXPECT_EQ(found_in(file.substr(0, bytes)),
              bytes < 24    ? "F is not a capture file of tcpdump or Wireshark"
              : bytes == 24 ? "0"
                            : "0 F is truncated after frame 0; the rest of the file was not read");
  }
  EXPECT_EQ(found_in(file + std::string(64, '\0')),
            "1 F is damaged after frame 1; the rest of the file was not read");
  EXPECT_EQ(found_in(pcapng(false) + words({0xbad, 12, 16})),
            "3 F is damaged after frame 3; the rest of the file was not read");
  const std::string packed = gzip(file);
  for (std::size_t bytes = 2; bytes < packed.size(); ++bytes)
    EXPECT_TRUE(found_in(packed.substr(0, bytes)).contains("damaged or truncated")) << bytes;
  EXPECT_EQ(found_in("\x28\xb5\x2f\xfd...."), "F is compressed with zstd; unpack it first");
}

TEST(Captures, AnyDamageLeavesEveryFrameCounted) {
  std::minstd_rand random(1);
  const Texts files{pcap(kFrame), pcapng(false), pcapng(true), gzip(pcapng(false))};
  for (unsigned round = 0; round < test::rounds(4000U); ++round) {
    std::string file = files[round % files.size()];
    for (auto i = random() % 4; i < 4; ++i)
      file[random() % file.size()] = static_cast<char>(random() >> random() % 32);
    EXPECT_FALSE(found_in(file).empty());
  }
}

}  // namespace
}  // namespace sluice::config::formats_test
