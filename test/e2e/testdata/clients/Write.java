import java.sql.DriverManager;
import java.sql.SQLException;

/** Repeats a statement for ever, and connects again after each error. */
public class Write {
	public static void main(String[] args) throws InterruptedException {
		for (;; Thread.sleep(50)) {
			try (var connection = DriverManager.getConnection(args[0], "postgres", ""); var statement = connection.createStatement()) {
				for (;; Thread.sleep(50)) {
					statement.execute(args[1]);
				}
			} catch (SQLException e) {
				System.err.println(e.getMessage());
			}
		}
	}
}
