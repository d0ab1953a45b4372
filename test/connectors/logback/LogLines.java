import java.nio.file.Files;
import java.nio.file.Path;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** An application that logs the lines of the file lines.txt, each time that this file appears. */
public class LogLines {
  public static void main(String[] args) throws Exception {
    Logger log = LoggerFactory.getLogger("app");
    Path file = Path.of("lines.txt");
    System.out.println("started");
    for (;;) {
      while (!Files.exists(file)) Thread.sleep(100);
      for (String line : Files.readAllLines(file)) log.info(line);
      Files.delete(file);
      System.out.println("logged");
    }
  }
}
