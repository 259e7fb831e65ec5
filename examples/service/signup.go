package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/examples/service/outbox"
)

// openAccounts connects to the PostgreSQL database of the users, and creates its tables.
func openAccounts(ctx context.Context, url string) (*sql.DB, error) {
	db, err := sql.Open("pgx", url)
	if err != nil {
		return nil, fmt.Errorf(`DATABASE_URL: %w; add import _ "github.com/jackc/pgx/v5/stdlib" to main.go`, err)
	}
	for _, statement := range []string{`CREATE TABLE IF NOT EXISTS users (name text PRIMARY KEY)`, outbox.Schema} {
		if _, err := db.ExecContext(ctx, statement); err != nil {
			return nil, errors.Join(fmt.Errorf("DATABASE_URL: %w", err), db.Close())
		}
	}
	return db, nil
}

// signUp creates a user and the user's welcome email in one transaction, so neither can exist
// without the other. It does nothing if the user exists.
func (svc *service) signUp(ctx context.Context, name string) error {
	tx, err := svc.accounts.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback() // does nothing after Commit

	inserted, err := tx.ExecContext(ctx, `INSERT INTO users (name) VALUES ($1) ON CONFLICT DO NOTHING`, name)
	if err != nil {
		return err
	}
	if n, err := inserted.RowsAffected(); err != nil || n == 0 {
		return err
	}
	task := mailTask("", time.Time{})
	task.Handler, task.Payload = string(Email), core.JSON(Message{To: name, Text: "Welcome"})
	if err := outbox.Add(ctx, tx, task); err != nil {
		return err
	}
	return tx.Commit()
}

func (svc *service) relayOutbox(ctx context.Context, _ core.Run) error {
	return outbox.Relay(ctx, svc.accounts, svc.scheduler)
}
