// Files as people save, copy and type them: each is read as meant, or refused with its cause and
// place.
#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>

#include "config/schema/endpoint_hint.hpp"
#include "config/schema/value.hpp"
#include "tests/unit/config/support.hpp"

namespace sluice::config {
namespace {

class SavedFiles : public ::testing::Test {
 protected:
  SavedFiles() { std::filesystem::create_directories(folder_); }
  ~SavedFiles() override { std::filesystem::remove_all(folder_); }

  std::string save(const std::string& name, const std::string& text) const {
    const auto path = (folder_ / name).string();
    std::ofstream(path, std::ios::binary) << text;
    using enum std::filesystem::perms;
    std::filesystem::permissions(path, owner_read | owner_write);
    return path;
  }
  // Checks the smallest configuration with more keys, and with the files that they name.
  Checked with(const std::string& more) const {
    return check(save("sluice.yaml", with_top(more)), Files::kRead);
  }

 private:
  const std::filesystem::path folder_ =
      std::filesystem::temp_directory_path() / ("saved-files-" + std::to_string(::getpid()));
};

std::string said(const Checked& checked) {
  std::string all;
  for (const auto& one : checked.diagnostics)
    all += to_string(one) + "\n";
  for (const auto& one : checked.warnings)
    all += "warning: " + to_string(one) + "\n";
  return all;
}

const std::string kBom = "\xef\xbb\xbf";

std::string utf16(const std::string& ascii) {
  std::string out = "\xff\xfe";
  for (const char c : ascii) {
    out += c;
    out += '\0';
  }
  return out;
}

std::string with_crlf(const std::string& text) {
  std::string out;
  for (const char c : text)
    out += c == '\n' ? "\r\n" : std::string(1, c);
  return out;
}

std::vector<std::string> forms_of(const std::string& text) {
  std::string with_cr = "# ours\n" + text;
  std::ranges::replace(with_cr, '\n', '\r');
  return {text, kBom + text, utf16(text), with_crlf(text), kBom + with_crlf(text), with_cr};
}

TEST_F(SavedFiles, Configuration) {
  for (const auto& text : forms_of(kSmallest)) {
    const auto result = check(save("one.yaml", text), Files::kRead);
    EXPECT_TRUE(result.ok()) << said(result);
    EXPECT_EQ(result.config.ports.at(0).device, "net_null0");
  }
}

TEST_F(SavedFiles, AgentsFile) {
  const std::string more = "tenants: [{id: 1, name: t}]\nagents-file: agents";
  for (const auto& text : forms_of("# name tenant endpoint\na/b/c/1 1 10.0.0.2:7600 x\n"
                                   "\na/b/c/2\t1  10.0.0.3:7600 -\n")) {
    save("agents", text);
    const auto result = with(more);
    ASSERT_TRUE(result.ok()) << said(result);
    std::vector<std::size_t> capabilities;
    result.config.file_agents.for_each([&](const StaticAgent& agent) {
      capabilities.push_back(agent.capabilities.size());
      return true;
    });
    EXPECT_EQ(capabilities, (std::vector<std::size_t>{1, 0}));
  }
  save("agents", "a/b/c/1\u00a01\u00a010.0.0.2:7600\n");
  EXPECT_TRUE(with(more).ok()) << said(with(more));
}

TEST_F(SavedFiles, AgentsFileFromASpreadsheet) {
  const std::string more = "tenants: [{id: 1, name: t}]\nagents-file: agents";
  const std::string table =
      "Fleet;;;;\nTenant;Note;Name;Endpoint;Capabilities\n1;\"two\nlines\";a/b/c/1;10.0.0.2:7;x, "
      "y\n"
      "1;;a/b/c/2;[fd00::2]:7;\n";
  for (const auto& text : forms_of(table)) {
    save("agents", text);
    const auto result = with(more);
    ASSERT_TRUE(result.ok() && result.warnings.size() == 1) << said(result);
    EXPECT_EQ(result.warnings[0].message, "the column 'Note' is ignored");
    std::string agents;
    result.config.file_agents.for_each([&](const StaticAgent& agent) {
      agents += agent.name + " " + sluice::to_string(agent.endpoint) + " " +
                std::to_string(agent.capabilities.size()) + ";";
      return true;
    });
    EXPECT_EQ(agents, "a/b/c/1 10.0.0.2:7 2;a/b/c/2 [fd00::2]:7 0;");
  }
  save("agents", table + "1;;a/b/c/2;10.0.0.3:7\n");
  EXPECT_TRUE(said(with(more)).contains("agents:6:1: agent a/b/c/2 is already defined in"));
  save("agents", table + "4294967297;;a/b/c/3;10.0.0.3:7\n");
  EXPECT_TRUE(said(with(more)).contains("agents:6:1: '4294967297' is not a tenant"));
}

TEST_F(SavedFiles, TokenKey) {
  const std::string key = "00112233445566778899aabbccddeeff";
  for (const auto& text : forms_of("  " + key + "  # since May\n")) {
    save("key", text);
    const auto result = with("tenants: [{id: 1, name: t, token-key-file: key}]");
    ASSERT_TRUE(result.ok()) << said(result);
    EXPECT_EQ(result.config.tenants.at(0).token_key, decode_key(key));
  }
}

TEST_F(SavedFiles, KeysOfTheCluster) {
  const std::string more = "cluster: {bind: 10.0.0.1, keys-file: ";
  const std::string key = "i+T5KUs918KDw/QLjs46yfuVimSPDXxq3GmTotyoIuI=";
  for (const auto& text : forms_of("# keys\n" + key + "\n" + key + "\n")) {
    const auto result = with(more + save("keys", text) + "}");
    EXPECT_TRUE(result.ok()) << said(result);
  }
  EXPECT_TRUE(with(more + save("keys", "[\"" + key + "\"]\n") + "}").ok());
  EXPECT_NE(said(with(more + save("keys", key + "\nnonsense\n") + "}"))
                .find("keys:2:1: is not a key: must be 16, 24 or 32 bytes in base64"),
            std::string::npos);
  EXPECT_NE(said(with(more + save("keys", "# none\n") + "}")).find("contains no key"),
            std::string::npos);
}

TEST_F(SavedFiles, WordsInOtherCase) {
  for (const auto* yes : {"true", "True", "TRUE"}) {
    EXPECT_TRUE(good(with_top("registration: {require-token: " + std::string(yes) + "}"))
                    .registration.require_token);
  }
  EXPECT_FALSE(good(with_top("registration: {require-token: False}")).registration.require_token);
  EXPECT_EQ(good(with_dataplane("idle: Poll")).dataplane.idle, IdlePolicy::kPoll);
}

TEST(SavedFilesHints, NameTheCauseOfASyntaxError) {
  const auto has = [](const std::string& text, const std::string& hint) {
    const auto all = mistakes(text);
    EXPECT_TRUE(std::ranges::any_of(all, [&](auto& one) { return one.contains(hint); }))
        << hint << ": " << (all.empty() ? "no mistake" : all[0]);
  };
  has(with_top("peers:\n  - {name: b, address: [fd00::20]:7601}"),
      "put the address in quotes: \"[fd00::20]:7601\"");
  has(with_top("peers:\n  - name: b\n    address: [fd00::20]:7601"),
      "put the address in quotes: \"[fd00::20]:7601\"");
  has(with_top("tenants:\n  - id: 1\n    name:research\n    rate: 5"), "put a space after 'name:'");
  has("dataplane:\n\tworkers: [1]\n", "begins with a tab");
  has("dataplane:\n\u00a0\u00a0workers: [1]\nports: []\n",
      "is a space character that YAML does not recognise");
}

TEST(SavedFilesHints, AddressesWithTwoReadings) {
  EXPECT_EQ(port_hint("fd00::2:7600"),
            "fd00::2:7600 is read as an address without a port; write \"[fd00::2]:7600\" if 7600 "
            "is the port, otherwise \"[fd00::2:7600]\"");
  for (const auto* one : {"fd00::2", "[fd00::2]:7600", "[fd00::2:7600]", "10.0.0.1:7600",
                          "fd00::2:76", "fd00::7600", "fd00:1:2:3:4:5:6:7600", "host:7600", ""}) {
    EXPECT_EQ(port_hint(one), "") << one;
  }
  const auto result = check_text(with_top("peers: [{name: b, address: \"fd00::2:7600\"}]"), "f");
  EXPECT_TRUE(result.ok());
  ASSERT_EQ(result.warnings.size(), 1U);
  EXPECT_EQ(result.config.peers.at(0).address.address, parse_ip("fd00::2:7600"));
}

TEST(SavedFilesHints, LinkLocalAddresses) {
  const auto result = check_text(with_top("tenants: [{id: 1, name: t}]\nagents: [{name: a/b/c/1, "
                                          "tenant: 1, endpoint: \"[fe80::20]:7601\"}]"),
                                 "f");
  EXPECT_TRUE(result.ok());
  ASSERT_EQ(result.warnings.size(), 1U);
  EXPECT_NE(result.warnings[0].message.find("fe80::20 is a link-local address"), std::string::npos);
}

}  // namespace
}  // namespace sluice::config
