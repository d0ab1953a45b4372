package interop;

import static interop.Checks.*;

/** Checks of Paho's two Java clients, whose classes have the same names. Arguments: the names of checks. Default: all. */
public final class PahoChecks {
    private static final String WS_URL = System.getenv("MQTT_WS_URL");

    public static void main(String[] names) {
        check("tcp-3", name -> Paho3.echoes(name, URL, 3));
        check("tcp-4", name -> Paho3.echoes(name, URL, 4));
        check("websocket-4", name -> Paho3.echoes(name, WS_URL, 4));
        check("tcp-5", name -> Paho5.echoes(name, URL));
        check("websocket-5", name -> Paho5.echoes(name, WS_URL));
        check("session-5", Paho5::session);
        check("reconnect-4", Paho3::reconnects);
        run(names);
    }
}
