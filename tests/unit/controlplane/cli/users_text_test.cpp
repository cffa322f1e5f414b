// Users' text stays text in spreadsheets and terminals, and no part of a table is ignored silently.
#include "config/formats/table.hpp"
#include "controlplane/cli/agents/selector_file.hpp"
#include "edited_file.hpp"

namespace sluice::cli::users_text_test {
namespace {

class UsersText : public EditedFile {
 protected:
  void list(const Words& selectors) {
    auto& page = router_.state().selectors.emplace_back();
    for (const std::string& selector : selectors) {
      auto& listed = *page.add_selectors();
      listed.set_agent("a/b/c/1");
      listed.set_selector(selector);
    }
  }
  Words imported(const std::string& text) const {
    write(text);
    auto table = SelectorFile::open(file()).value();
    std::vector<SelectorFile::Row> rows;
    while (table.read(rows).value()) {
    }
    Words selectors(rows.size());
    std::ranges::transform(rows, selectors.begin(), &SelectorFile::Row::selector);
    return selectors;
  }
  Ran import(Words command, const std::string& text) const {
    write(text);
    command.push_back(file());
    return router_.run(command);
  }
};

TEST_F(UsersText, FormulasInCsvAreTextAndComeBackUnchanged) {
  const Words selectors = {"a==1+1", "a=-5",    "@a=+49 1",  "a='=1+1",        "a= -x",
                           "a=x;=1", "=g=a=-b", "a=\u00a0b", "a=\u202eb\u202c"};
  list(selectors);
  const std::string csv = router_.run({"selector", "list", "--spreadsheet"}).out;
  EXPECT_TRUE(csv.starts_with(
      "agent,field,value\na/b/c/1,a,\"'\t=1+1\"\na/b/c/1,a,-5\na/b/c/1,\"'\t@a\",\"'\t+49 1\"\n"
      "a/b/c/1,a,'=1+1\na/b/c/1,a,\"'\t -x\"\na/b/c/1,a,\"x;=1\"\n"))
      << csv;
  EXPECT_EQ(imported(csv), selectors);
}

TEST_F(UsersText, PlainCsvMarksFormulasButNotWordsOrPhoneNumbers) {
  const Words selectors = {"a=+49 (30) 1-2", "a=@ann",   "a=--force",  "a==A1",
                           "a=+f (1)",       "a=@f(A1)", "a=-cmd|x!A1"};
  list(selectors);
  const std::string csv = router_.run({"selector", "list", "--csv"}).out;
  EXPECT_EQ(csv,
            "agent,field,value\na/b/c/1,a,\"+49 (30) 1-2\"\na/b/c/1,a,@ann\na/b/c/1,a,--force\n"
            "a/b/c/1,a,\"'\t=A1\"\na/b/c/1,a,\"'\t+f (1)\"\na/b/c/1,a,\"'\t@f(A1)\"\n"
            "a/b/c/1,a,\"'\t-cmd|x!A1\"\n");
  EXPECT_EQ(imported(csv), selectors);
}

TEST_F(UsersText, PlainCsvKeepsOrdinaryValuesThatBeginWithASign) {
  for (const std::string value :
       {"+02:00", "-10%", "-5\u00b0C", "@j\u00fcrgen", "@ann:matrix.org", "--a=b", "+tag#1"}) {
    EXPECT_EQ(config::csv_cell(value, config::CsvReader::kAny), value);
    EXPECT_NE(config::csv_cell(value, config::CsvReader::kSpreadsheet), value);
  }
  for (const std::string value : {"-1+\u0421\u0423\u041c\u041c(1)", "+'file:///x'#a.b", "-[x]a!B1"})
    EXPECT_TRUE(config::csv_cell(value, config::CsvReader::kAny).starts_with("\"'\t")) << value;
}

TEST_F(UsersText, ExportsOfEarlierReleasesKeepTheirValues) {
  EXPECT_EQ(imported("agent,field,value\na/b/c/1,a,=1+1\na/b/c/1,a,'=1+1\na/b/c/1,a,\"' =1\"\n"),
            (Words{"a==1+1", "a='=1+1", "a=' =1"}));
}

TEST_F(UsersText, BidirectionalControlsDoNotReachATerminal) {
  const std::string hebrew = "\u05e9\u05dc\u05d5\u05dd\u200f";
  const std::string selector = "a=\u202ex\u202c\u2066y\u2069" + hebrew;
  list({selector});
  EXPECT_TRUE(router_.run({"selector", "list"}).out.contains("a=?x??y?" + hebrew));
  const std::string json = router_.run({"selector", "list", "--json"}, true).out;
  EXPECT_TRUE(json.contains(R"(a=\u202ex\u202c\u2066y\u2069)" + hebrew)) << json;
  EXPECT_EQ(nlohmann::json::parse(json)["selectors"][0]["selector"], selector);
  EXPECT_TRUE(run_words({"a\u202eb\u202c"}).err.contains("'a?b?'"));
}

TEST_F(UsersText, EveryIgnoredColumnIsNamed) {
  const Words agents = {"agent", "add", "--from"};
  EXPECT_EQ(import(agents, "name,tenant,address,port,capabilities\na/b/c/1,1,10.0.0.1,7,x\n").err,
            "warning: the column 'port' is ignored; write a port as part of the endpoint, as in "
            "10.0.0.5:7601\n");
  EXPECT_EQ(import(agents, "id,name,tenant,endpoint,capabilities,,\n7,a/b/c/1,1,e,x,,y\n").err,
            "warning: the columns 'id', number 7 (without a name) are ignored\n");
  EXPECT_EQ(import(agents, "name,tenant,endpoint,,\na/b/c/1,1,e,,\n").err, "");
  const Words selectors = {"selector", "import"};
  EXPECT_EQ(import(selectors, "agent,group,field,value\na/b/c/1,g,a,1\n").err,
            "warning: the column 'group' is ignored\n");
  EXPECT_TRUE(import(selectors, R"({"agent": "a/b/c/1", "field": "a", "value": 1, "group": "g"})")
                  .err.contains("the field 'group' is ignored"));
}

TEST_F(UsersText, ANonBreakingSpaceInASelectorGetsANote) {
  EXPECT_TRUE(import({"selector", "import"}, "agent,field,value\na/b/c/1,city,New\u00a0York\n")
                  .out.contains("1 selector has a non-breaking or other unusual space"));
  EXPECT_TRUE(router_.run({"selector", "add", "a/b/c/1", "city=New\u00a0York"})
                  .err.contains("non-breaking"));
}

}  // namespace
}  // namespace sluice::cli::users_text_test
