import com.zaxxer.hikari.HikariDataSource;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicLong;
import org.postgresql.PGConnection;

/** An application on HikariCP and a JDBC driver. ../doc.go describes its interface. */
public class App {
    interface Action {
        void run() throws Exception;
    }

    static final int PAUSE_MILLIS = 50;
    static final AtomicLong ids = new AtomicLong();
    static String table;

    public static void main(String[] args) throws Exception {
        String driver = args[0], line = args[1], longQuery = args[4];
        table = args[2];
        ids.set(Long.parseLong(args[3]));
        // Each pool opens ten connections, so only the idle role has a pool of its own.
        HikariDataSource pool = newPool(line), idlePool = newPool(line);
        Semaphore woken = new Semaphore(0);

        repeat("busy", pool, () -> Thread.sleep(PAUSE_MILLIS));
        repeat("idle", idlePool, woken::acquire);
        repeat("waiting", pool, () -> query(pool, longQuery));
        if (driver.equals("pgjdbc")) {
            repeat("listening", pool, () -> listen(pool));
        }
        while (System.in.read() >= 0) {
            woken.release();
        }
        System.exit(0);
    }

    static HikariDataSource newPool(String line) {
        HikariDataSource pool = new HikariDataSource();
        pool.setJdbcUrl(line);
        return pool;
    }

    static void report(String role, String text) {
        System.out.println(System.currentTimeMillis() + " " + role + " " + text.replaceAll("\\s+", " "));
    }

    static boolean attempt(String role, Action action) {
        try {
            action.run();
            return true;
        } catch (Exception e) {
            report(role, "error " + e);
            return false;
        }
    }

    static void repeat(String role, HikariDataSource pool, Action between) {
        new Thread(() -> {
            while (true) {
                while (!attempt(role, () -> insert(role, pool))) {
                    attempt(role, () -> Thread.sleep(PAUSE_MILLIS));
                }
                attempt(role, between);
            }
        }).start();
    }

    static void insert(String role, HikariDataSource pool) throws SQLException {
        try (Connection c = pool.getConnection(); Statement s = c.createStatement()) {
            long id = ids.getAndIncrement();
            s.execute("INSERT INTO " + table + " (id) VALUES (" + id + ")");
            report(role, "ack " + id);
        }
    }

    static void query(HikariDataSource pool, String longQuery) throws SQLException {
        try (Connection c = pool.getConnection(); Statement s = c.createStatement()) {
            report("waiting", "wait");
            s.execute(longQuery);
            throw new SQLException("the query ended early");
        }
    }

    static void listen(HikariDataSource pool) throws SQLException {
        try (Connection c = pool.getConnection(); Statement s = c.createStatement()) {
            s.execute("LISTEN jobs");
            report("listening", "wait");
            while (true) {
                c.unwrap(PGConnection.class).getNotifications(0);
            }
        }
    }
}
