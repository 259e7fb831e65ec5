// Package upgradecmd implements "belfry upgrade", which shows and changes the store's level.
package upgradecmd
