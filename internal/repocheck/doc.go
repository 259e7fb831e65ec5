// Package repocheck contains the tests of the repository as a whole: the import rules, the links and
// code blocks of the docs, the public comments, the image's build context and the use of simulated time.
package repocheck
