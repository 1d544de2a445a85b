package e2e

import (
	"context"
	"database/sql"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
)

// ordersTable makes the table of a shop, and its account, which read_only stops.
const ordersTable = `CREATE DATABASE shop; CREATE TABLE shop.orders (id int AUTO_INCREMENT PRIMARY KEY);
	CREATE USER shop IDENTIFIED BY 'secret'; GRANT INSERT ON shop.* TO shop`

// sql runs statements that have to succeed in MariaDB or MySQL, as root.
func (h *dataHost) sql(t *testing.T, statements string) string {
	t.Helper()
	return h.run(t, "mariadb", "-Nse", statements)
}

// buyer is a client that writes to MariaDB or MySQL at followVIP, each time on a new connection.
type buyer struct{ db *sql.DB }

func newBuyer(t *testing.T, ns string) *buyer {
	config, err := mysql.ParseDSN("shop:secret@tcp(" + followVIP + ")/shop")
	must(t, err)
	config.DialFunc = dialIn(ns)
	connector, err := mysql.NewConnector(config)
	must(t, err)
	db := sql.OpenDB(connector)
	db.SetMaxIdleConns(0)
	t.Cleanup(func() { db.Close() })
	return &buyer{db}
}

// order writes a row, and returns the host that has confirmed it.
func (b *buyer) order(ctx context.Context) (host string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	conn, err := b.db.Conn(ctx)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	if err := conn.QueryRowContext(ctx, "SELECT @@hostname").Scan(&host); err != nil {
		return "", err
	}
	_, err = conn.ExecContext(ctx, "INSERT INTO orders VALUES ()")
	return host, err
}

func (b *buyer) awaitOrderOn(t *testing.T, h *dataHost) {
	t.Helper()
	h.wait(t, "a client writes on "+h.Name, func() string {
		host, err := b.order(t.Context())
		if err != nil {
			return err.Error()
		}
		return want(host, h.Name)
	})
}

func (b *buyer) expectNoOrder(t *testing.T, despite string) {
	t.Helper()
	if host, err := b.order(t.Context()); err == nil {
		t.Errorf("%s has confirmed a write despite %s", host, despite)
	}
}
