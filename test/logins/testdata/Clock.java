package logins;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.lang.instrument.Instrumentation;
import java.net.InetAddress;
import java.net.InetSocketAddress;

/** An agent that puts Keycloak's clock forward, by the offset that Keycloak has for its own tests: POST /clock?SECONDS. */
public final class Clock {
    private Clock() {
    }

    public static void premain(String port, Instrumentation jvm) throws IOException {
        var server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), Integer.parseInt(port)), 0);
        server.createContext("/clock", request -> {
            int status = 404;
            for (Class<?> loaded : jvm.getAllLoadedClasses()) {
                if (!"org.keycloak.common.util.Time".equals(loaded.getName())) {
                    continue;
                }
                try {
                    loaded.getMethod("setOffset", int.class).invoke(null, Integer.parseInt(request.getRequestURI().getQuery()));
                    status = 204;
                } catch (ReflectiveOperationException e) {
                    throw new IOException(e);
                }
            }
            request.sendResponseHeaders(status, -1);
            request.close();
        });
        server.start();
    }
}
