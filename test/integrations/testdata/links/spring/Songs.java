package example;

import java.util.Map;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.servlet.support.ServletUriComponentsBuilder;
import org.springframework.web.servlet.view.RedirectView;

@SpringBootApplication
@RestController
public class Songs {
    public static void main(String[] args) {
        SpringApplication.run(Songs.class, args);
    }

    @GetMapping("/items")
    RedirectView addSlash() {
        return new RedirectView("/items/", true);
    }

    @GetMapping("/items/")
    Map<String, Object> list(@RequestParam(name = "page", defaultValue = "1") int page) {
        String next = ServletUriComponentsBuilder.fromCurrentRequest().replaceQueryParam("page", page + 1).toUriString();
        return Map.of("results", new int[] {page}, "next", next);
    }
}
