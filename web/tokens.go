package web

import (
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/explain"
)

// A tokenList holds all named tokens, including the revoked and expired ones.
type tokenList struct {
	Tokens []admintype.Token `json:"tokens"`
}

// A tokenResponse holds the secret of a new token. No later response contains it.
type tokenResponse struct {
	Name   string `json:"name"`
	Secret string `json:"secret,omitempty"` // absent if the token is for the users of a reverse proxy

	Warnings []string `json:"warnings,omitempty"` // ways in which the scope allows more or less than it seems to
}

func (q *request) tokens() (any, error) {
	all, err := q.api.s.Tokens(q.Context())
	return &tokenList{orEmpty(all)}, err
}

func (q *request) createToken(in admintype.Token) (any, error) {
	secret, err := q.api.s.CreateToken(q.Context(), in)
	return &tokenResponse{Name: in.Name, Secret: secret, Warnings: explain.GrantWarnings(&in.Grant)}, err
}

func (q *request) revokeToken() (any, error) {
	return nil, q.api.s.RevokeToken(q.Context(), q.name())
}
