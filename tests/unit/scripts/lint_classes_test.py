"""Checks how scripts/lint_classes.py counts functions, and that its exceptions can only shrink."""

import pathlib
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "scripts"))
import lint_classes  # noqa: E402

SOURCE = """namespace n {
class Outer {
 public:
  Outer();
  template <class T>
  T inline_one() const { return [] { return T(); }(); }
  void declared(int);

 private:
  struct Inner {
    void own();
  };
  int field_ = 0;
};
void Outer::declared(int) {}
void free_function();
}
"""


class ClassesTest(unittest.TestCase):
    def problems(self, count, exceptions):
        return "\n".join(lint_classes.check({("a.hpp", "A"): count}, exceptions))

    def test_each_function_counts_once_for_its_own_class(self):
        with tempfile.NamedTemporaryFile("w", suffix=".cpp") as file:
            print(SOURCE, file=file, flush=True)
            self.assertEqual(lint_classes.count_functions([file.name]),
                             {(file.name, "n::Outer"): 3, (file.name, "n::Outer::Inner"): 1})

    def test_the_limit_is_70(self):
        self.assertEqual(self.problems(70, {}), "")
        self.assertIn("A has 71 functions", self.problems(71, {}))

    def test_an_exception_follows_its_class_only_downwards(self):
        self.assertEqual(self.problems(80, {"A": 80}), "")
        self.assertIn("the limit is 80", self.problems(81, {"A": 80}))
        self.assertIn("lower the exception for A to 79", self.problems(79, {"A": 80}))
        self.assertIn("remove the exception for A", self.problems(70, {"A": 80}))


if __name__ == "__main__":
    unittest.main()
