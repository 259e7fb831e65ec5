// Package upgradecmd implements "belfry upgrade", which shows and raises the store's level.
package upgradecmd
