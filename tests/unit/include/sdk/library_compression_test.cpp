// Which encrypted messages the library compresses, judged by the bytes that reach a toy router.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>
#include <sluice/agent.hpp>

#include <cstdint>
#include <cstdio>
#include <fstream>
#include <functional>
#include <random>
#include <string>
#include <vector>

#include "tests/unit/include/sdk/toy_router.hpp"

namespace sluice::library_compression_test {
namespace {

using testing::HasSubstr;

constexpr const char* kEcho = "acme/test/echo/1";
constexpr const char* kCompress = "compress: 2000\n";
constexpr const char* kBoth = "compress: 2000\ncompress-encrypted: true\n";
constexpr std::size_t kBytes = 200'000;

class LibraryCompression : public testing::Test {
 protected:
  ~LibraryCompression() override {
    std::remove(file_.c_str());
    std::remove(keys_.c_str());
  }

  // `lines` are added to the agent's file.
  Agent open(const std::string& name, const std::string& lines, std::uint32_t compress = 0) {
    std::ofstream(file_) << "name: " << name << "\nrouters: " << router_.address() << '\n'
                         << (!encrypts_           ? "tenant: 1"
                             : uses_payload_keys_ ? "tenant: 1\npayload-keys: " + keys_
                                                  : router_.encrypt_with_pass(name, ""))
                         << '\n'
                         << lines;
    sluice_options options{};
    options.size = sizeof options;
    options.file = file_.c_str();
    options.compress = compress;
    return Agent(options);
  }
  Agent open_asker(const std::string& lines, std::uint32_t compress = 0) {
    return open("acme/test/asker/" + std::to_string(++askers_), lines, compress);
  }
  void use_payload_keys() {
    std::ofstream(keys_) << "1: " << std::string(64, 'a') << '\n';
    uses_payload_keys_ = true;
  }
  static void serve_echo(Agent& server) {
    server.serve("echo", [](const Message& request) { return std::string(request.text()); });
    server.start();
  }
  // Returns the bytes of a second run. In the first one, the agents learn each other's features.
  std::uint64_t bytes_of(const std::function<void()>& action) {
    action();
    const std::uint64_t before = router_.bytes();
    action();
    return router_.bytes() - before;
  }
  std::uint64_t bytes_of_echo(Agent&& asker, const char* to = kEcho) {
    return bytes_of([&] { EXPECT_TRUE(asker.request(to, text_).text() == text_); });
  }
  std::string error_of(const std::string& lines, std::uint32_t compress = 0) {
    try {
      open_asker(lines, compress);
    } catch (const Error& error) {
      EXPECT_EQ(error.reason(), SLUICE_INVALID);
      return error.what();
    }
    return {};
  }

  const std::string text_ = std::string(kBytes, 'x');
  const std::string file_ = testing::TempDir() + "compression" + std::to_string(::getpid());
  const std::string keys_ = file_ + ".keys";
  agentlib::ToyRouter router_;
  bool encrypts_ = true;
  bool uses_payload_keys_ = false;
  int askers_ = 0;
};

TEST_F(LibraryCompression, EncryptedRequestsAndRepliesNeedTheOption) {
  Agent server = open(kEcho, kBoth);
  serve_echo(server);
  EXPECT_LT(bytes_of_echo(open_asker(kBoth)), kBytes / 2);
  EXPECT_LT(bytes_of_echo(open_asker(kBoth), "@echo"), kBytes / 2);
  EXPECT_GT(bytes_of_echo(open_asker(kCompress)), kBytes);
  EXPECT_GT(bytes_of_echo(open_asker(kCompress), "@echo"), kBytes);
  EXPECT_GT(bytes_of_echo(open_asker("compress: 2000\ncompress-encrypted: false\n")), kBytes);
}

TEST_F(LibraryCompression, ACallerCannotMakeAServerCompress) {
  Agent server = open(kEcho, kCompress);
  serve_echo(server);
  EXPECT_GT(bytes_of_echo(open_asker(kBoth)), kBytes);
}

TEST_F(LibraryCompression, PayloadKeysNeedTheOptionToo) {
  use_payload_keys();
  Agent server = open(kEcho, kBoth);
  serve_echo(server);
  EXPECT_LT(bytes_of_echo(open_asker(kBoth)), kBytes / 2);
  EXPECT_GT(bytes_of_echo(open_asker(kCompress)), kBytes);
}

TEST_F(LibraryCompression, TheFieldAndTheFileCompleteEachOther) {
  Agent server = open(kEcho, kBoth);
  serve_echo(server);
  EXPECT_LT(bytes_of_echo(open_asker("", SLUICE_COMPRESS_ENCRYPTED + 2000)), kBytes / 2);
  EXPECT_LT(bytes_of_echo(open_asker(kCompress, SLUICE_COMPRESS_ENCRYPTED)), kBytes / 2);
  EXPECT_LT(bytes_of_echo(open_asker("compress-encrypted: true\n", 2000)), kBytes / 2);
  EXPECT_GT(bytes_of_echo(open_asker(kBoth, SLUICE_COMPRESS_ENCRYPTED + kBytes + 1)), kBytes);
  for (const std::uint32_t threshold : {2000U, 1U << 30, 0x7fffffffU, 1U << 31, UINT32_MAX})
    EXPECT_GT(bytes_of_echo(open_asker(kCompress, threshold)), kBytes) << threshold;
}

TEST_F(LibraryCompression, AProgramCanOverruleItsFile) {
  Agent server = open(kEcho, kBoth);
  serve_echo(server);
  for (const std::uint32_t threshold : {0U, 2000U, UINT32_C(16) << 20, (UINT32_C(16) << 20) + 1}) {
    EXPECT_GT(bytes_of_echo(open_asker(kBoth, SLUICE_COMPRESS_PLAINTEXT_ONLY + threshold)), kBytes)
        << threshold;
  }
}

TEST_F(LibraryCompression, AProgramThatOverrulesItsFileStillCompressesPlaintext) {
  encrypts_ = false;
  Agent server = open(kEcho, kBoth, SLUICE_COMPRESS_PLAINTEXT_ONLY);
  serve_echo(server);
  EXPECT_LT(bytes_of_echo(open_asker("", SLUICE_COMPRESS_PLAINTEXT_ONLY + 2000)), kBytes / 2);
}

TEST_F(LibraryCompression, TheOptionNeedsAThresholdAndABoolean) {
  EXPECT_THAT(error_of("compress-encrypted: true\n"), HasSubstr("set 'compress'"));
  EXPECT_THAT(error_of("", SLUICE_COMPRESS_ENCRYPTED), HasSubstr("set 'compress'"));
  EXPECT_THAT(error_of("compress-encrypted: 4096\n"),
              HasSubstr(":4: 'compress-encrypted' must be true or false"));
}

// The noise repeats only across chunks and messages, so only a shared dictionary could shorten it.
TEST_F(LibraryCompression, EachChunkAndEachMessageOfABatchIsCompressedAlone) {
  constexpr std::size_t kCount = 20;
  std::string noise(kBytes / kCount, '\0');
  std::mt19937 random(1);
  for (char& byte : noise)
    byte = static_cast<char>(random());
  const std::string part = noise + text_;
  Agent server = open(kEcho, kBoth);
  server.serve("chunks", [](Reader& request, Parts& reply) {
    for (Message chunk; request.next(chunk);)
      reply.write(chunk.text());
    reply.end();
  });
  serve_echo(server);
  Agent asker = open_asker(kBoth);
  const auto stream = [&] {
    Pending call = asker.begin_stream("@chunks", part);
    for (std::size_t i = 0; i < kCount; ++i) {
      Message chunk;
      ASSERT_TRUE(call.read(chunk) && chunk.text() == part);
      ASSERT_TRUE(i + 1 < kCount ? call.write(part) : call.end());
    }
  };
  const auto batch = [&] {
    std::vector<Pending> calls;
    calls.reserve(kCount);
    for (std::size_t i = 0; i < kCount; ++i)
      calls.push_back(asker.batch_request("@echo", part));
    for (Pending& call : calls)
      ASSERT_TRUE(call.get().text() == part);
  };
  for (const std::uint64_t bytes : {bytes_of(stream), bytes_of(batch)}) {
    EXPECT_GT(bytes, 2 * kCount * noise.size());
    EXPECT_LT(bytes, kCount * part.size() / 2);
  }
}

TEST_F(LibraryCompression, MetadataIsNotCompressed) {
  const std::string value(8000, 'x');
  Agent server = open(kEcho, kBoth);
  server.serve("", [](const Message& request) {
    return std::string(request.text()) + sluice_metadata(request.get());
  });
  server.start();
  Agent asker = open_asker(kBoth);
  const std::uint64_t bytes = bytes_of([&] {
    EXPECT_TRUE(asker.with({.metadata = {{"key", value}}}).request(kEcho, text_).text() ==
                text_ + "key=" + value);
  });
  EXPECT_GT(bytes, value.size());
  EXPECT_LT(bytes, kBytes / 2);
}

// Several records can share a message, so compression would let one reveal another.
TEST_F(LibraryCompression, RecordsAreNotCompressed) {
  constexpr std::size_t kCount = 100;
  use_payload_keys();
  Agent subscriber = open(kEcho, kBoth);
  subscriber.want({"topic=a"});
  subscriber.serve("", [](const Message&) {});
  subscriber.start();
  Agent publisher = open_asker(kBoth);
  const auto publish = [&] {
    for (std::size_t i = 0; i < kCount; ++i)
      publisher.enqueue(R"({"topic": "a"})", text_.substr(0, kBytes / kCount));
    EXPECT_EQ(publisher.flush(), 0U);
  };
  EXPECT_GT(bytes_of(publish), kBytes);
}

}  // namespace
}  // namespace sluice::library_compression_test
