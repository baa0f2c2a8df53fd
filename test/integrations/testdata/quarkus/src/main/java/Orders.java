package example;

import io.quarkus.security.Authenticated;
import io.quarkus.security.PermissionsAllowed;
import io.quarkus.security.identity.SecurityIdentity;
import jakarta.inject.Inject;
import jakarta.ws.rs.GET;
import jakarta.ws.rs.Path;
import jakarta.ws.rs.Produces;

/** The application behind the Quarkus guide. */
@Path("/")
public class Orders {
    @Inject
    SecurityIdentity identity;

    @GET
    @Path("orders")
    @PermissionsAllowed("read")
    public String orders() {
        return "orders";
    }

    @GET
    @Path("me")
    @Produces("text/html")
    @Authenticated
    public String me() {
        return "signed in as " + identity.getPrincipal().getName();
    }
}
