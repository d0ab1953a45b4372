<configuration>
  <appender name="broker" class="org.apache.rocketmq.logappender.logback.RocketmqLogbackAppender">
    <nameServerAddress>127.0.0.1:9876</nameServerAddress>
    <producerGroup>app</producerGroup>
    <topic>logs</topic>
    <tag>app</tag>
    <layout><pattern>%level %msg</pattern></layout>
  </appender>
  <logger name="app" level="INFO"><appender-ref ref="broker"/></logger>
  <root level="OFF"/>
</configuration>
