// The handshake against published vectors, and the window against a plain set.
#include "sdk/core/seal/noise.hpp"

#include <gtest/gtest.h>

#include <fstream>
#include <map>
#include <random>
#include <set>
#include <string>

#include "sdk/core/seal/channel.hpp"

namespace sluice::agentlib::noise_test {
namespace {

using Vector = std::map<std::string, std::string>;

// Of the package golang-github-flynn-noise-dev.
std::vector<Vector> read_vectors() {
  std::ifstream file("/usr/share/gocode/src/github.com/flynn/noise/vectors.txt");
  std::vector<Vector> vectors;
  bool is_ours = false;
  for (std::string line; std::getline(file, line);) {
    const std::size_t equals = line.find('=');
    if (line.starts_with("handshake=")) {
      is_ours = line == "handshake=Noise_IX_25519_AESGCM_SHA256";
      if (is_ours) vectors.emplace_back();
    } else if (is_ours && equals != std::string::npos) {
      std::string& bytes = vectors.back()[line.substr(0, equals)];
      for (std::size_t at = equals + 1; at < line.size(); at += 2)
        bytes += static_cast<char>(std::stoi(line.substr(at, 2), nullptr, 16));
    }
  }
  return vectors;
}

noise::Party party_of(const std::string& lasting, const std::string& ephemeral) {
  return {KeyPair::of(load<Key>(lasting.data())).value(),
          KeyPair::of(load<Key>(ephemeral.data())).value()};
}

std::string first_message(const Key& key, std::string_view text) {
  std::string sealed(text.size() + Gcm::kTagBytes, '\0');
  auto* out = reinterpret_cast<std::byte*>(sealed.data());
  EXPECT_TRUE(Gcm().seal({.key = key, .known = {}, .text = std::as_bytes(std::span(text))}, out,
                         out + text.size()));
  return sealed;
}

TEST(Noise, GivesThePublishedVectors) {
  std::vector<Vector> vectors = read_vectors();
  ASSERT_EQ(vectors.size(), 4U) << "run scripts/install-deps test";
  for (Vector& v : vectors) {
    const noise::Party initiator = party_of(v["init_static"], v["gen_init_ephemeral"]);
    const noise::Party responder = party_of(v["resp_static"], v["gen_resp_ephemeral"]);
    const std::string first = noise::write_hello(initiator, v["msg_0_payload"]);
    EXPECT_EQ(first, v["msg_0_ciphertext"]);
    const noise::Hello hello = noise::read_hello(first).value();
    const auto answer = noise::answer(responder, v["prologue"], hello, v["msg_1_payload"]).value();
    EXPECT_EQ(answer.welcome, v["msg_1_ciphertext"]);
    const auto outcome = noise::finish(initiator, v["prologue"], hello, answer.welcome).value();
    EXPECT_EQ(outcome.payload, v["msg_1_payload"]);
    EXPECT_EQ(outcome.lasting, responder.lasting.public_key());
    EXPECT_EQ(first_message(outcome.keys.send, v["msg_2_payload"]), v["msg_2_ciphertext"]);
    EXPECT_EQ(first_message(answer.keys.send, v["msg_3_payload"]), v["msg_3_ciphertext"]);
    EXPECT_EQ(outcome.keys.send, answer.keys.receive);
    EXPECT_EQ(outcome.keys.receive, answer.keys.send);
    EXPECT_FALSE(noise::finish(initiator, v["prologue"] + "x", hello, answer.welcome));
  }
}

TEST(Noise, RefusesAKeyOfLowOrder) {
  const noise::Party party = party_of(std::string(32, 'a'), std::string(32, 'b'));
  const Key good = party.lasting.public_key();
  EXPECT_TRUE(noise::answer(party, "", {good, good, ""}, ""));
  EXPECT_FALSE(noise::answer(party, "", {Key{}, good, ""}, ""));
  EXPECT_FALSE(noise::answer(party, "", {good, Key{1}, ""}, ""));
}

TEST(ReplayWindow, TakesEachRecentCounterOnce) {
  std::mt19937_64 random(1);  // NOLINT(cert-msc*)
  ReplayWindow window;
  std::set<std::uint64_t> seen;
  std::uint64_t next = 0;
  for (int i = 0; i < 50'000; ++i) {
    const std::uint64_t ahead = random() % 500 == 0 ? random() % 3000 : random() % 8;
    const std::uint64_t counter =
        random() % 3 == 0 ? next + ahead : next - std::min(next, random() % 1200);
    const bool is_new = !seen.contains(counter) && counter + ReplayWindow::kCounters >= next;
    ASSERT_EQ(window.is_new(counter), is_new) << counter << " before " << next;
    if (!is_new) continue;
    window.add(counter);
    seen.insert(counter);
    next = std::max(next, counter + 1);
  }
}

}  // namespace
}  // namespace sluice::agentlib::noise_test
