package interop;

import static interop.Checks.*;
import static interop.Jms.*;

/** Checks of ActiveMQ's client. Arguments: the names of checks. Default: all. */
public final class OpenWireChecks {
    public static void main(String[] names) {
        new JmsChecks(openWire(OPENWIRE_URL)).add();
        run(names);
    }
}
