pipelines:
  - name: logs
    sources:
      - type: file
        name: app
        paths: [app.log]
    queue:
      type: channel
      # a batch is one request, which can have 4 MiB
      batchSize: 256
      batchBytes: 1048576
    sink:
      type: rocketmq
      nameServer: [127.0.0.1:9876]
      topic: logs
      tag: app
      credentials:
        accessKey: loggie
        secretKey: change-me
      # the line as it is, instead of JSON
      codec:
        type: raw
