package visits;

import jakarta.servlet.http.*;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.event.EventListener;
import org.springframework.session.events.SessionDestroyedEvent;
import org.springframework.web.bind.annotation.*;

@SpringBootApplication
@RestController
public class Visits {
    public static void main(String[] arguments) {
        System.setProperty("spring.data.redis.url", System.getenv("REDIS_URL"));
        System.setProperty("spring.session.redis.repository-type", "indexed"); // for events
        SpringApplication.run(Visits.class, arguments);
    }

    @PostMapping("/visit")
    int visit(HttpSession session) {
        int visits = session.getAttribute("visits") instanceof Integer before ? before + 1 : 1;
        session.setAttribute("visits", visits);
        return visits;
    }

    @PostMapping("/login")
    String login(HttpServletRequest request) {
        return request.changeSessionId();
    }

    @EventListener
    void ended(SessionDestroyedEvent event) {
        System.out.println("ended " + event.getSessionId());
    }
}
