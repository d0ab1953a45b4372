<?xml version="1.0" encoding="UTF-8"?>
<!-- The test program with the official gRPC client for Java. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>interop</groupId>
    <artifactId>interop</artifactId>
    <version>1</version>
  </parent>
  <artifactId>grpc</artifactId>
  <dependencies>
    <dependency>
      <groupId>org.apache.rocketmq</groupId>
      <artifactId>rocketmq-client-java</artifactId>
      <version>5.0.8</version>
    </dependency>
  </dependencies>
  <build>
    <plugins>
      <plugin>
        <groupId>org.codehaus.mojo</groupId>
        <artifactId>build-helper-maven-plugin</artifactId>
      </plugin>
      <plugin>
        <!-- the other shared sources need the remoting client -->
        <artifactId>maven-compiler-plugin</artifactId>
        <configuration>
          <includes>
            <include>interop/Control.java</include>
            <include>interop/Grpc*.java</include>
          </includes>
        </configuration>
      </plugin>
    </plugins>
  </build>
</project>
