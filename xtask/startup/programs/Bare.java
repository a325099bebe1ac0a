import com.sun.net.httpserver.HttpServer;
import java.net.InetSocketAddress;

/** The JDK's HTTP server on port 8000. */
public class Bare {
    public static void main(String[] args) throws Exception {
        var server = HttpServer.create(new InetSocketAddress(8000), 0);
        server.createContext("/", exchange -> {
            exchange.sendResponseHeaders(200, -1);
            exchange.close();
        });
        server.start();
    }
}
