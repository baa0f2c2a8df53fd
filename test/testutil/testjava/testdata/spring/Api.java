package example;

import java.security.Principal;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** The API of the Spring Boot guide. It has no security code, so Spring's defaults apply. */
@EnableAutoConfiguration
@RestController
public class Api {
    @GetMapping("/orders")
    String orders(Principal caller) {
        return "orders of " + caller.getName();
    }

    public static void main(String[] args) {
        SpringApplication.run(Api.class, args);
    }
}
