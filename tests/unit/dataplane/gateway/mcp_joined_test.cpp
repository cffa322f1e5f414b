// /mcp as one server made of all: its lists, links, instructions, and the news of their changes.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <fstream>
#include <map>

#include "dataplane/gateway/mcp/entries.hpp"
#include "dataplane/gateway/mcp/schemas.hpp"
#include "sluice/base/text.hpp"
#include "tests/support/source_tree.hpp"
#include "tests/unit/dataplane/gateway/mcp_messages.hpp"

namespace sluice::gateway::scripted::mcp_joined_test {
namespace {

HttpRequest with_servers(HttpRequest request, std::string_view servers) {
  request.query = fmt::format("servers={}", servers);
  return request;
}

// Servers that answer at once. A server without a reply to a method does not have it.
class GatewayJoined : public ::testing::Test {
 protected:
  void settle() {
    for (fleet_.clock.pass(0); lookups_ < fleet_.lookups.size() || calls_ < fleet_.calls.size();
         fleet_.clock.pass(0)) {
      if (lookups_ < fleet_.lookups.size()) {
        std::vector<std::string> names;
        names.reserve(servers_.size());
        for (const auto& [name, replies] : servers_)
          names.push_back("mcp/" + name);
        fleet_.lookups[lookups_++].list(names);
      } else {
        serve(fleet_.calls[calls_++]);
      }
    }
  }
  void serve(const Asked& call) {
    const auto server = servers_.find(call.to.substr(std::string_view("@mcp/").size()));
    if (server == servers_.end())
      return call.on_reply(
          std::unexpected(Failure{.reason = SLUICE_UNREACHABLE, .detail = "gone"}));
    const std::string method = at(call.payload, {"method"});
    const auto reply = server->second.find(method.substr(1, method.size() - 2));
    if (reply == server->second.end()) return call.reply(R"({"error":{"code":-32601}})");
    if (!reply->second.empty()) call.reply(reply->second);
  }
  void pass(int seconds) {
    for (settle(); seconds-- > 0; settle())
      fleet_.clock.pass(kNsPerSecond);
  }
  // Returns the response, for which it waits up to 2 s.
  std::string ask(const HttpRequest& request) {
    const Client client(fleet_, serve_mcp, request);
    settle();
    if (client.ends == 0) pass(2);
    return client.body;
  }
  std::string listed(const HttpRequest& request = old_request("/mcp", "tools/list")) {
    return at(ask(request), {"result", "tools"});
  }
  std::string last_call(std::initializer_list<std::string_view> path) const {
    return fleet_.calls.back().to + " " + at(fleet_.calls.back().payload, path);
  }

  ScriptedCaller fleet_;
  std::map<std::string, std::map<std::string, std::string>> servers_;  // "": it is silent
  std::size_t lookups_ = 0;
  std::size_t calls_ = 0;
};

TEST_F(GatewayJoined, AToolIsMendedOrLeftOutAlone) {
  struct Row {
    std::string given;    // the members beside its name
    std::string for_new;  // "=": as given; "-": it is left out
    std::string for_old;  // "=": as for new clients
  };
  const std::string plain = R"("inputSchema":{"type":"object"})";
  const std::vector<Row> rows = {
      {plain + R"(,"title":"a","x":1,"icons":[{"src":"a","sizes":["any"]}])", "=", "="},
      {R"("title":null,"description":1,"_meta":[],"outputSchema":true)", plain, "="},
      {plain + R"(,"icons":[{"src":"a","sizes":"any"}],"execution":{"taskSupport":1})", plain, "="},
      {plain + R"(,"annotations":{"title":null,"readOnlyHint":"yes","destructiveHint":true})",
       plain + R"(,"annotations":{"destructiveHint":true})", "="},
      {R"("inputSchema":{"anyOf":[]})", R"("inputSchema":{"type":"object","anyOf":[]})", "="},
      {R"("inputSchema":{"type":["object","null"],"properties":[],"required":[1]})", plain, "="},
      {R"("inputSchema":{"type":"object","properties":{"a":true,"b":false}})", "=",
       R"("inputSchema":{"type":"object","properties":{"a":{},"b":{"not":{}}}})"},
      {plain + R"(,"outputSchema":{"type":"object","$id":"a","properties":{"a":true}})", "=",
       plain + R"(,"outputSchema":{"type":"object","properties":{"a":{}}})"},
      {plain + R"(,"outputSchema":{"type":"object","items":{"$ref":"#/$defs/a"}})", "=",
       plain + R"(,"outputSchema":{"type":"object","items":{}})"},
      {plain + R"(,"outputSchema":{"type":"array"})", "=", plain},
      {R"("inputSchema":{"type":"string"})", "-", "="},
      {R"("inputSchema":[])", "-", "="},
      {plain + "," + plain, "-", "="},
      {plain + R"(,"x":)" + std::string(100, '[') + std::string(100, ']'), "-", "="},
  };
  const auto list_with = [](const std::string& members) {
    const std::string odd = members == "-" ? "" : R"({"name":"a__odd",)" + members + "},";
    return "[" + odd + tool("a__sound") + "]";
  };
  for (const Row& row : rows) {
    SCOPED_TRACE(row.given);
    servers_["a"]["tools/list"] =
        tools(fmt::format(R"({{"name":"odd",{}}},{})", row.given, tool("sound")));
    pass(10);
    const std::string for_new = row.for_new == "=" ? row.given : row.for_new;
    EXPECT_EQ(listed(with_servers(new_request("/mcp", "tools/list"), "a")), list_with(for_new));
    EXPECT_EQ(listed(with_servers(old_request("/mcp", "tools/list"), "a")),
              list_with(row.for_old == "=" ? for_new : row.for_old));
  }
}

TEST(GatewaySchemas, OldClientsGetOnlyPortableKeywords) {
  const auto root_with = [](std::string_view property) {
    return fmt::format(R"({{"$defs":{{"word":{{}}}},"properties":{{"a":{}}}}})", property);
  };
  std::ifstream file(test::source_path("tests/golden/gateway/output_schemas.tsv"));
  ASSERT_TRUE(file);
  for (std::string line; std::getline(file, line);) {
    if (line.starts_with('#')) continue;
    std::string_view cells = line;
    const std::string given = root_with(cut(cells, '\t'));
    const std::string text = fmt::format(R"({{"schema":{}}})", given);
    const auto portable = mcp::portable_schema(JsonObject::parse(text).value()["schema"]);
    EXPECT_EQ(portable.json, root_with(cut(cells, '\t')));
    EXPECT_EQ(portable.is_changed, portable.json != given) << given;
  }
}

TEST_F(GatewayJoined, AMarkedLinkAlsoWorksAtItsOwnServer) {
  servers_["a"]["resources/read"] = R"({"result":{"contents":[{"uri":"file:///x"}]}})";
  EXPECT_TRUE(ask(old_request("/mcp/a", "resources/read", R"({"uri":"sluice-mcp.a.file:///x"})"))
                  .contains("sluice-mcp.a.file:///x"));
  EXPECT_EQ(last_call({"params", "uri"}), R"(@mcp/a "file:///x")");
  ask(old_request("/mcp/a", "tools/call", R"({"name":"t","arguments":{"u":"sluice-mcp.a.x:y"}})"));
  EXPECT_EQ(last_call({"params", "arguments", "u"}), R"(@mcp/a "x:y")");
}

TEST_F(GatewayJoined, AnOperatorLearnsWhatIsMissingAndWhy) {
  std::string many = R"({"name":"mended"},{"name":"mended"})";
  for (int i = 0; i < 1000; ++i)
    many.append(",").append(tool(std::to_string(i)));
  servers_ = {{"a", {{"tools/list", tools(many)}}}, {"hung", {{"tools/list", ""}}}};
  const std::string response =
      ask(old_request("/mcp", "tools/list", R"({"_meta":{"sluice/explain":true}})"));
  EXPECT_TRUE(response.contains("a__998"));
  EXPECT_EQ(at(response, {"result", "_meta", "sluice/leftOut"}),
            R"([{"server":"a","tool":"mended","why":"an entry before it has the same name"},)"
            R"({"server":"a","tool":"999","why":"it exceeds the server's 1000 entries or 1 MiB"},)"
            R"({"server":"hung","why":"no tools within 2 s"}])");
  EXPECT_EQ(at(response, {"result", "_meta", "sluice/mended"}),
            R"([{"server":"a","tool":"mended","why":"inputSchema gets the type object"}])");
}

TEST_F(GatewayJoined, AToolStaysListedWhileItsServerLives) {
  servers_["a"]["tools/list"] = "";
  EXPECT_FALSE(listed().contains("a__t"));
  pass(1);
  fleet_.calls.at(0).reply(tools(tool("t")));
  EXPECT_TRUE(listed().contains("a__t")) << "a late list is there for the next request";
  for (const char* reply : {"", R"({"error":{"code":1}})", "no JSON", R"({"result":{}})"}) {
    servers_["a"]["tools/list"] = reply;
    pass(600);
    EXPECT_TRUE(listed().contains("a__t")) << reply;
  }
  servers_.clear();
  pass(10);
  EXPECT_EQ(listed(with_servers(old_request("/mcp", "tools/list"), "a")), "[]");
  pass(300);
  EXPECT_FALSE(listed().contains("a__t"));
  EXPECT_EQ(fleet_.kept_bytes, 0U);
}

TEST_F(GatewayJoined, TheNamesOfEarlierReleasesStillWork) {
  for (const std::string& name :
       {std::string(50, 'x'), std::string(70, 'x'), std::string(50, '.')}) {
    servers_["a"]["tools/list"] = tools(tool(name));
    pass(10);
    for (const std::size_t most : {mcp::kMostListedName, mcp::kMostLegacyListedName}) {
      ask(old_request("/mcp", "tools/call",
                      fmt::format(R"({{"name":"{}"}})", mcp::listed_name_of("a", name, most))));
      EXPECT_EQ(last_call({"params", "name"}), "@mcp/a " + json_text(name));
    }
  }
}

TEST_F(GatewayJoined, ALinkLeadsBackToItsServer) {
  const auto links = [](std::string_view mark) {
    return fmt::format(
        R"({{"_meta":{{"ui":{{"resourceUri":"ui://{0}p"}}}},"content":[{{"uri":"{0}file:///a"}},)"
        R"({{"resource":{{"uri":"{0}n:1"}}}},{{"uri":"https://a/"}},{{"text":"file:///a"}}],)"
        R"("structuredContent":{{"uri":"file:///a"}}}})",
        mark);
  };
  servers_["b"] = {{"tools/call", result(links(""))},
                   {"resources/read", result(R"({"contents":[{"uri":"ui://p"}]})")}};
  EXPECT_EQ(at(ask(old_request("/mcp/b", "tools/call", R"({"name":"t"})")), {"result"}), links(""));
  const HttpRequest call = old_request(
      "/mcp", "tools/call",
      R"({"name":"b__t","arguments":["sluice-mcp.b.n:1","sluice-mcp.b.txt","sluice-mcp.c.n:1"]})");
  EXPECT_EQ(at(ask(call), {"result"}), links("sluice-mcp.b."));
  EXPECT_EQ(last_call({"params", "arguments"}),
            R"(@mcp/b ["n:1","sluice-mcp.b.txt","sluice-mcp.c.n:1"])");

  const HttpRequest read =
      old_request("/mcp", "resources/read", R"({"uri":"ui://sluice-mcp.b.p"})");
  EXPECT_EQ(at(ask(read), {"result", "contents"}), R"([{"uri":"ui://sluice-mcp.b.p"}])");
  EXPECT_EQ(last_call({"params", "uri"}), R"(@mcp/b "ui://p")");
  const std::size_t before = fleet_.calls.size();
  EXPECT_EQ(at(ask(with_servers(read, "a")), {"error", "code"}), "-32602");
  EXPECT_TRUE(ask(old_request("/mcp", "resources/read", R"({"uri":"sluice-mcp.secret.a:1"})"))
                  .contains("denied"));
  EXPECT_EQ(fleet_.calls.size(), before);
}

TEST_F(GatewayJoined, ResourcesAndPromptsOfAllServersAreOffered) {
  const std::string resources = result(R"({"resources":[{"uri":"n:1","name":"n","size":"?"}]})");
  servers_["a"] = {{"resources/list", resources}};
  servers_["b"] = {
      {"resources/list", resources},
      {"resources/templates/list",
       result(R"({"resourceTemplates":[{"uriTemplate":"t:{n}","name":"t"}]})")},
      {"prompts/list",
       result(R"({"prompts":[{"name":"p","arguments":[{"name":"a","required":null}]}]})")}};
  EXPECT_EQ(at(ask(old_request("/mcp", "resources/list")), {"result", "resources"}),
            R"([{"uri":"sluice-mcp.a.n:1","name":"n"},{"uri":"sluice-mcp.b.n:1","name":"n"}])");
  EXPECT_EQ(at(ask(old_request("/mcp", "prompts/list")), {"result", "prompts"}),
            R"([{"name":"b__p","arguments":[{"name":"a"}]}])");
  ask(old_request("/mcp", "prompts/get", R"({"name":"b__p"})"));
  EXPECT_EQ(last_call({"params", "name"}), R"(@mcp/b "p")");
  ask(old_request("/mcp", "completion/complete", R"({"ref":{"uri":"sluice-mcp.b.t:{n}"}})"));
  EXPECT_EQ(last_call({"params", "ref"}), R"(@mcp/b {"uri":"t:{n}"})");

  ask(old_request("/mcp", "resources/read", R"({"uri":"t:5"})"));
  EXPECT_EQ(last_call({"params", "uri"}), R"(@mcp/b "t:5")") << "only one server may be meant";
  EXPECT_TRUE(ask(old_request("/mcp", "resources/read", R"({"uri":"n:1"})")).contains("several"));
  EXPECT_TRUE(ask(old_request("/mcp", "resources/read", R"({"uri":"x:1"})")).contains("no server"));
}

TEST_F(GatewayJoined, InstructionsShareTheirRoom) {
  std::string endless;
  for (int i = 0; i < 100'000; ++i)
    endless += "ü";
  const auto saying = [](std::string_view text) {
    return result(JsonWriter::object().member("instructions", text).take());
  };
  servers_ = {{"a", {{"server/discover", saying(endless)}}},
              {"b", {{"server/discover", saying("Be \"brief\".")}}},
              {"hung", {{"server/discover", ""}}},
              {"none", {}}};
  const std::string of_b = R"(# The server b, whose tools are named b__TOOL\n\nBe \"brief\".")";
  const std::string all = at(ask(old_request("/mcp", "initialize")), {"result", "instructions"});
  EXPECT_TRUE(all.ends_with(R"(üü [cut]\n\n)" + of_b));
  EXPECT_NEAR(static_cast<double>(all.size()), 65'536, 200);
  EXPECT_EQ(at(ask(with_servers(new_request("/mcp", "server/discover"), "b")),
               {"result", "instructions"}),
            '"' + of_b);
}

TEST_F(GatewayJoined, AServerSeesNoExtensionThatNeedsLaterRequests) {
  HttpRequest request =
      new_request("/mcp", "tools/call", R"("name":"a__t",)", {{"mcp-name", "a__t"}});
  request.body.insert(request.body.rfind('{') + 1,
                      R"("roots":{},"extensions":{"io.modelcontextprotocol/tasks":{},)"
                      R"("io.modelcontextprotocol/ui":{}})");
  ask(request);
  EXPECT_EQ(last_call({"params", "_meta", "io.modelcontextprotocol/clientCapabilities"}),
            R"(@mcp/a {"roots":{},"extensions":{"io.modelcontextprotocol/ui":{}}})");
}

TEST_F(GatewayJoined, ClientsHearOfEachChangeAndOfNothingElse) {
  servers_["a"]["tools/list"] = tools(tool("t"));
  const Client fresh(
      fleet_, serve_mcp,
      new_request("/mcp", "subscriptions/listen", R"("notifications":{"toolsListChanged":true},)"));
  const Client old(
      fleet_, serve_mcp,
      {"GET", "/mcp", {}, {{"accept", "text/event-stream"}, {"mcp-session-id", "1"}}, {}});
  EXPECT_EQ(at(fresh.events.at(0), {"params"}),
            R"({"notifications":{"toolsListChanged":true},)"
            R"("_meta":{"io.modelcontextprotocol/subscriptionId":7}})");
  std::size_t changes = 0;
  const auto expect_change_within = [&](int seconds) {
    pass(seconds);
    EXPECT_EQ(fresh.events.size(), 1 + ++changes);
    EXPECT_EQ(old.events.size(), 3 * changes) << "of tools, prompts and resources";
  };
  pass(300);
  EXPECT_TRUE(old.events.empty());
  EXPECT_LE(fleet_.calls.size(), 6U) << "a server is asked once a minute";

  servers_["b"]["tools/list"] = tools(tool("t"));
  expect_change_within(9);
  EXPECT_EQ(at(fresh.events.back(), {"method"}), R"("notifications/tools/list_changed")");
  servers_["b"]["tools/list"] = tools(tool("u"));
  expect_change_within(63);
  servers_["b"] = {{"tools/list", tools(tool("v"))}, {"tools/call", result("{}")}};
  ask(old_request("/mcp", "tools/call", R"({"name":"b__u"})"));
  expect_change_within(13);
  servers_.erase("b");
  expect_change_within(9);

  fresh.handler->on_drain();
  old.handler->on_drain();
  EXPECT_EQ(at(fresh.events.back(), {"result", "resultType"}), R"("complete")");
  EXPECT_EQ(fresh.ends + old.ends, 2);
  EXPECT_EQ(
      Client(fleet_, serve_mcp, {"GET", "/mcp", {}, {{"accept", "text/event-stream"}}, {}}).status,
      405U);
}

}  // namespace
}  // namespace sluice::gateway::scripted::mcp_joined_test
