import javax.servlet.http.*;
import org.eclipse.jetty.server.Server;
import org.eclipse.jetty.servlet.*;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;

/** Jetty on port 8000. With an argument, it first starts a Spring context and an H2 database. */
public class Jetty extends HttpServlet {
    @Override
    protected void doGet(HttpServletRequest request, HttpServletResponse response) {}

    public static void main(String[] args) throws Exception {
        if (args.length > 0) {
            new AnnotationConfigApplicationContext(Jetty.class);
            var database = java.sql.DriverManager.getConnection("jdbc:h2:mem:test");
            database.createStatement().execute("create table t (id int primary key); select * from t");
        }
        var context = new ServletContextHandler(ServletContextHandler.SESSIONS);
        context.addServlet(new ServletHolder(new Jetty()), "/");
        var server = new Server(8000);
        server.setHandler(context);
        server.start();
    }
}
