package interop;

import static interop.Checks.*;
import static interop.Jms.*;

/** Checks of Qpid JMS. Arguments: the names of checks. Default: all. */
public final class QpidChecks {
    public static void main(String[] names) {
        new JmsChecks(qpid(AMQP_URL)).add();
        run(names);
    }
}
