// Package rpc lets the CLI call a scheduler through the HTTP API.
//
// [Local] has the methods that commands use. [Call.Serve] calls one of them for an HTTP request, and
// [Client] has the same methods and sends such requests. A command therefore runs the same code with a
// store and with a server, and gets the same values and errors.
//
// A request is POST /api/v1/rpc/METHOD with a JSON array of the arguments. The response has one JSON
// frame on each line. Values are encoded by their Go field names, and unknown fields are ignored in
// responses, so a client works with a newer server. Never rename a method or a field that is in use.
//
// To add a method, list it in [Forwarded] and in methodsByOperation, and run "go generate".
package rpc
