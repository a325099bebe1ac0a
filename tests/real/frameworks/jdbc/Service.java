import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import com.zaxxer.hikari.HikariConfig;
import com.zaxxer.hikari.HikariDataSource;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.sql.SQLException;
import java.util.concurrent.Executors;
import javax.sql.DataSource;

public class Service {
    public static void main(String[] args) throws IOException {
        var config = new HikariConfig();
        config.setJdbcUrl("jdbc:postgresql://db/postgres");
        config.setUsername("postgres");
        config.setMaximumPoolSize(4);
        config.setConnectionTimeout(2000);
        var pool = new HikariDataSource(config);

        var server = HttpServer.create(new InetSocketAddress(8080), 0);
        server.createContext("/", exchange -> visit(pool, exchange));
        server.setExecutor(Executors.newCachedThreadPool());
        server.start();
    }

    static void visit(DataSource pool, HttpExchange exchange) throws IOException {
        try (var connection = pool.getConnection();
                var statement = connection.prepareStatement("INSERT INTO visits DEFAULT VALUES RETURNING id");
                var rows = statement.executeQuery()) {
            rows.next();
            respond(exchange, 200, rows.getString("id"));
        } catch (SQLException error) {
            respond(exchange, 500, error.toString());
        }
    }

    static void respond(HttpExchange exchange, int status, String text) throws IOException {
        try (exchange) {
            var body = text.getBytes();
            exchange.sendResponseHeaders(status, body.length);
            exchange.getResponseBody().write(body);
        }
    }
}
