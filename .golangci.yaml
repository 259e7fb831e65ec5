# All linters are enabled by default. Each exception has a comment that explains why. Run "make
# lint".
version: "2"

linters:
  default: all
  disable:
    - arangolint # for a library that belfry does not use
    - clickhouselint # same as arangolint
    - contextcheck # cannot follow function values; forbidigo already forbids new root contexts
    - cyclop # gocognit and nestif already limit complexity
    - depguard # imports_test.go enforces the import rules
    - dupword # reports false positives in schedules and tables
    - embeddedstructfieldcheck # style preference
    - err113 # this project creates and wraps errors with fmt.Errorf
    - exhaustruct # deprecated; replaced by exhaustruct_v5
    - exhaustruct_v5 # omitted fields default to their zero values
    - funcorder # declarations are ordered by topic, not by visibility
    - ginkgolinter # same as arangolint
    - gochecksumtype # the code has no sum types
    - goconst # field names are easier to read as literals
    - gocyclo # gocognit and nestif already limit complexity
    - godox # TODO comments are allowed
    - gomodguard # deprecated; replaced by gomodguard_v2
    - gomodguard_v2 # imports_test.go enforces the import rules
    - goprintffuncname # go vet detects printf wrappers regardless of their names
    - gosec # reports bounded conversions, and the files and programs that the user names
    - ireturn # openers return the Store interface by design
    - lll # long lines are allowed, for example for table rows and URLs
    - maintidx # gocognit and nestif already limit complexity
    - mnd # a number next to its comment is clearer than a distant constant
    - nlreturn # style preference
    - noinlineerr # "if err := f(); err != nil" is idiomatic
    - nonamedreturns # result names distinguish results of the same type
    - paralleltest # tests that use synctest or a server run sequentially
    - prealloc # preallocate only where a measurement justifies it
    - recvcheck # decoding methods need a pointer receiver, and the others use a value
    - tagliatelle # the field names in the wire formats are fixed
    - testifylint # same as arangolint
    - testpackage # tests call unexported functions directly
    - unqueryvet # the main module contains no SQL
    - varnamelen # short names in short scopes are idiomatic
    - whitespace # style preference
    - wrapcheck # an error is wrapped once, where there is context to add
    - wsl # deprecated; replaced by wsl_v5
    - wsl_v5 # style preference
    - zerologlint # same as arangolint

  settings:
    errcheck:
      exclude-functions:
        - fmt.Fprint # a failed write to the terminal cannot be reported
        - fmt.Fprintf # same as fmt.Fprint
        - fmt.Fprintln # same as fmt.Fprint
        - (io.ReadCloser).Close # a close error does not affect data already read
        - (net.Conn).Close # same as io.ReadCloser
        - (net.Listener).Close # the listener is not used afterwards
    exhaustive:
      # Every switch must handle a new enum value explicitly, even if it has a default case.
      default-signifies-exhaustive: false
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.(Now|Sleep|Since|Until)$
          msg: core takes the time from package clock, because pods use the store's clock
        - pattern: ^context\.(Background|TODO)$
          msg: contexts come from the caller; only main, cli and tests create a root context
        - pattern: ^fmt\.Print(f|ln)?$
          msg: only cli writes to standard output
        - pattern: ^os\.(Getenv|LookupEnv|Environ)$
          msg: only cli reads the environment
        - pattern: ^os\.Exit$
          msg: return an error; only main exits the process
    funlen:
      lines: 80
      statements: -1 # a limit on statements rewards packing several assignments into one
    gocognit:
      min-complexity: 35
    gocritic:
      enabled-tags: [diagnostic, performance]
      disabled-checks:
        - hugeParam # the pure functions take and return values on purpose
        - rangeExprCopy # same as hugeParam
        - rangeValCopy # same as hugeParam
    gomoddirectives:
      replace-local: true # nested modules build against this checkout
    govet:
      enable-all: true
      disable:
        - fieldalignment # fields are ordered for readability
        - shadow # shadowing err in an inner scope is idiomatic
    interfacebloat:
      max: 8
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: exported
        - name: package-comments
        - name: error-naming
        - name: error-strings
        - name: errorf
        - name: context-as-argument
        - name: flag-parameter
        - name: receiver-naming
        - name: unexported-return
        - name: unused-parameter
        - name: time-equal
    sloglint:
      attr-only: true
      key-naming-case: snake
      msg-style: lowercased
      static-msg: true
    spancheck:
      checks: [end]
    thelper:
      tb:
        name: false # a testing.TB may be named t
      test:
        begin: false # a callback that contains the test body is not a helper

  exclusions:
    warn-unused: false
    rules:
      # time.Now is allowed in code that does not have to follow the store's clock.
      - path-except: ^core/
        linters: [forbidigo]
        text: core takes the time
      - path: ^core/internal/clock/clock\.go$
        linters: [forbidigo]
        text: core takes the time
      - path: ^cli/
        linters: [forbidigo]
      - path: ^(examples|bench)/.*main\.go$
        linters: [forbidigo] # main may create a root context and print
      - path: _test\.go$
        linters:
          - containedctx # fakes store their test's context
          - dupl # test cases are similar on purpose
          - errcheck # cleanup errors are ignored
          - exhaustive # a test handles only the values that it creates
          - forbidigo # synctest fakes the clock, and tests create root contexts
          - forcetypeassert # a panic also fails the test
          - funlen # scenario tests can be long
          - gocognit # same as funlen
          - gosmopolitan # tests use non-Latin names on purpose
          - gochecknoglobals # test tables are globals
          - goconst # expected values are written as literals
          - noctx # tests use only their own servers and commands
          - perfsprint # formatting speed does not matter in tests
          - revive # test helpers take Boolean flags
          - unparam # helpers may always receive the same argument
      - path: _test\.go$
        linters: [nolintlint]
        text: is unused for linter # tests may have directives for linters that are excluded above
      - path: _test\.go$
        linters: [govet]
        text: deepequalerrors # tests compare exact error values
      - path: ^backend/backendtest/
        linters:
          - errorlint # failure messages quote errors and do not wrap them
          - gosmopolitan # the suite uses non-Latin names on purpose
      - path: ^examples/
        linters:
          - errcheck # examples ignore errors from deferred Close calls
          - sloglint # key-value pairs are more familiar to readers
      - path: ^(backend/backendtest|backend/raft/internal/testutil|belfrytest|core/internal/clustertest|internal/testutil|test)/
        linters:
          - forbidigo # test helpers create root contexts and sleep under synctest
          - gochecknoglobals # tables of test cases are globals
          - noctx # helpers stop their own processes
      - linters: [gochecknoglobals]
        source: "(errors\\.New|go:embed|fs\\.FS|regexp\\.MustCompile)" # sentinel errors, embedded files and regexps are effectively constants

issues:
  max-issues-per-linter: 0 # no limit
  max-same-issues: 0 # no limit

formatters:
  enable:
    - gofumpt
    - gci
  settings:
    gci:
      sections:
        - standard
        - default
        - prefix(github.com/belfry-io/belfry)
    gofumpt:
      extra:
        group-params: true
        clothe-returns: true
