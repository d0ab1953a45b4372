# TernMQ in a container (docs/operations/install.md). In a clone, or in node_modules/ternmq:
#
#     docker build -f deploy/container/Dockerfile -t ternmq .

ARG NODE_IMAGE=node:24-slim

FROM ${NODE_IMAGE} AS build
COPY --chown=node:node . /home/node/ternmq
WORKDIR /home/node/ternmq
USER node
# a clone has the sources, and the installed package has the program
RUN if [ -f src/tsconfig.json ]; then npm ci --ignore-scripts --no-audit --no-fund && npm run build; fi
RUN npm pkg delete scripts devDependencies peerDependencies peerDependenciesMeta \
 && npm install --ignore-scripts --no-audit --no-fund \
 && mkdir -p ../image/dist \
 && mv package.json LICENSE NOTICE node_modules deploy ../image \
 && mv dist/program ../image/dist \
 && chmod -R a+rX,go-w ../image

FROM ${NODE_IMAGE}
COPY --from=build --chown=0:0 /home/node/image /opt/ternmq
# a new volume gets the owner of its mount point. /backups is for an optional one (docs/operations/backup.md)
RUN chmod 755 /opt/ternmq/dist/program/main.js \
 && ln -s /opt/ternmq/dist/program/main.js /usr/local/bin/ternmq \
 && install -d -o 10001 -g 10001 -m 0700 /data /backups

# With this address, the broker starts only with users, or with --insecure-open.
ENV TERNMQ_BIND_ADDRESS=0.0.0.0 \
    TERNMQ_STORE_PATH_ROOT_DIR=/data/store

# a number, so that Kubernetes can verify runAsNonRoot
USER 10001:10001
VOLUME /data
# NameServer, broker, broker for old clients, gRPC, HTTP. The other protocols are off until their ports are set,
# as in deploy/compose/compose.yaml
EXPOSE 9876 10911 10909 8081 8082

# a recovery after a crash can take minutes
HEALTHCHECK --interval=10s --timeout=5s --start-period=10m --retries=3 \
  CMD ["node", "/opt/ternmq/deploy/container/health.mjs"]
STOPSIGNAL SIGTERM
ENTRYPOINT ["ternmq"]
CMD ["start"]
