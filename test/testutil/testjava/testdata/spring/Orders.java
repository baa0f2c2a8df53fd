package example;

import java.util.Map;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.annotation.Bean;
import org.springframework.http.MediaType;
import org.springframework.http.client.SimpleClientHttpRequestFactory;
import org.springframework.security.access.prepost.PreAuthorize;
import org.springframework.security.config.Customizer;
import org.springframework.security.config.annotation.method.configuration.EnableMethodSecurity;
import org.springframework.security.config.annotation.web.builders.HttpSecurity;
import org.springframework.security.core.annotation.AuthenticationPrincipal;
import org.springframework.security.oauth2.jwt.Jwt;
import org.springframework.security.web.SecurityFilterChain;
import org.springframework.util.MultiValueMap;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.client.RestClient;

/** The first service in the guide on token exchange. It calls the next one for its caller. */
@EnableAutoConfiguration
@EnableMethodSecurity
@RestController
public class Orders {
    private static final String ISSUER = System.getenv("KEYRAFT_ISSUER");
    private static final String SECRET = System.getenv("CLIENT_SECRET");
    private static final String PAY = System.getenv("NEXT_SERVICE");

    private final RestClient http = RestClient.builder().requestFactory(new SimpleClientHttpRequestFactory()).build();

    @Bean
    SecurityFilterChain security(HttpSecurity http) {
        return http.authorizeHttpRequests(requests -> requests.anyRequest().authenticated())
            .oauth2ResourceServer(server -> server.jwt(Customizer.withDefaults()).dPoP(Customizer.withDefaults()))
            .csrf(csrf -> csrf.disable()) // it has no cookies
            .build();
    }

    @PostMapping("/orders")
    @PreAuthorize("hasAuthority('SCOPE_orders:write')")
    String order(@AuthenticationPrincipal Jwt caller) {
        var form = MultiValueMap.fromSingleValue(Map.of(
            "grant_type", "urn:ietf:params:oauth:grant-type:token-exchange",
            "subject_token_type", "urn:ietf:params:oauth:token-type:access_token",
            "subject_token", caller.getTokenValue(),
            "scope", "pay:charge"));
        Map<?, ?> answer = http.post().uri(ISSUER + "/oauth2/token")
            .headers(headers -> headers.setBasicAuth("orders", SECRET))
            .contentType(MediaType.APPLICATION_FORM_URLENCODED).body(form)
            .retrieve().body(Map.class);

        return http.post().uri(PAY + "/charges")
            .headers(headers -> headers.setBearerAuth((String) answer.get("access_token")))
            .retrieve().body(String.class);
    }

    public static void main(String[] args) {
        SpringApplication.run(Orders.class, args);
    }
}
