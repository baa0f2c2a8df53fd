package example;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.security.core.annotation.AuthenticationPrincipal;
import org.springframework.security.oauth2.client.OAuth2AuthorizedClient;
import org.springframework.security.oauth2.client.annotation.RegisteredOAuth2AuthorizedClient;
import org.springframework.security.oauth2.core.oidc.user.OidcUser;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** The web application of the Spring Boot guide. It shows the user's name and tokens to the test. */
@EnableAutoConfiguration
@RestController
public class Web {
    @GetMapping("/")
    String home(@AuthenticationPrincipal OidcUser user, @RegisteredOAuth2AuthorizedClient("keyraft") OAuth2AuthorizedClient client) {
        return String.join(" ", user.getPreferredUsername(), client.getAccessToken().getTokenValue(), user.getIdToken().getTokenValue());
    }

    public static void main(String[] args) {
        SpringApplication.run(Web.class, args);
    }
}
