package example;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.security.config.Customizer;
import org.springframework.security.config.annotation.web.builders.HttpSecurity;
import org.springframework.security.web.SecurityFilterChain;

/** Spring Authorization Server with both of its registration endpoints. Its clients are in application.yaml. */
@SpringBootApplication
public class Server {
  public static void main(String[] args) {
    SpringApplication.run(Server.class, args);
  }

  @Bean
  SecurityFilterChain endpoints(HttpSecurity http) throws Exception {
    return http.oauth2AuthorizationServer(server -> {
          http.securityMatcher(server.getEndpointsMatcher());
          server.clientRegistrationEndpoint(Customizer.withDefaults());
          server.oidc(oidc -> oidc.clientRegistrationEndpoint(Customizer.withDefaults()));
        })
        .authorizeHttpRequests(requests -> requests.anyRequest().authenticated())
        .build();
  }
}
