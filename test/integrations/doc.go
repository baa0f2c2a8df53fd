// Package integrations tests the guide pages in docs/integrations against the real programs that they describe.
// `make integrations` runs these tests one after another and prints a table of the results.
//
// Each page has one test; nginx_test.go is a short example, and proxy_test.go has its checks. A test does these steps:
//
//  1. openGuide reads the page and saves its files. A file is a code block with a title, such as
//     ```nginx title="keyraft.conf".
//  2. requireDebian, installConda or another function of install_test.go provides the pinned program.
//  3. startKeyraft starts a node. run and start then run the page's sh blocks, selected by their heading.
//  4. checkTokens or check tests what the page promises, and records the result for the table.
//
// Each test joins the suite of .ci/run that installs its program. KEYRAFT_INTEGRATIONS narrows a run to a
// comma-separated list of pages. Downloads are kept in the user's cache folder.
package integrations
