# clang-analyzer-* is left out, because it takes several times as long as all of these together.
Checks:
  - -*
  - bugprone-*
  - concurrency-*
  - performance-*
  - misc-redundant-expression
  - misc-unused-using-decls
  - modernize-use-ranges
  - modernize-use-starts-ends-with
  - readability-avoid-nested-conditional-operator
  - readability-container-contains
  - readability-function-cognitive-complexity
  - -bugprone-easily-swappable-parameters
  - -bugprone-exception-escape
  - -bugprone-throwing-static-initialization
  - -bugprone-unchecked-optional-access
  - -performance-enum-size
  - -performance-unnecessary-value-param
WarningsAsErrors: "*"
# Each new header is checked as a file of its own, and old headers are not checked.
HeaderFilterRegex: ""
CheckOptions:
  # Each check of caf-test expands to a loop and several branches.
  readability-function-cognitive-complexity.IgnoreMacros: true
