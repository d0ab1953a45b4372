// RocketMQ's proxy in cluster mode, in front of a target.
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { QUICK_JVM } from './jvm.mjs'
import { jarsOf } from './places.mjs'
import { Child } from './processes.mjs'

const START_MS_MAX = 240_000
const PROVIDERS = 'org.apache.rocketmq.proxy.auth'

/**
 * The configuration follows docs/clients/grpc.md. The proxy has no setting for its address: it listens on all.
 * @param signer the super user of the proxy, if the broker requires signatures
 * @param settings further entries of its configuration
 * @returns the process, when it is ready
 */
export async function startProxy({ dir, namesrv, ports, signer, settings }) {
  const config = {
    ...{ rocketMQClusterName: 'DefaultCluster', proxyMode: 'CLUSTER', namesrvAddr: namesrv },
    ...{ grpcServerPort: ports.broker, remotingListenPort: ports.vip },
    // the broker can check a transaction only after such a heartbeat
    transactionHeartbeatPeriodSecond: 1,
    // often enough for short invisible times
    renewSchedulePeriodMillis: 1000,
    // routes then lead to the recorder, if there is one
    useEndpointPortFromRequest: true,
    ...(signer && {
      authenticationEnabled: true,
      authenticationMetadataProvider: `${PROVIDERS}.ProxyAuthenticationMetadataProvider`,
      authorizationEnabled: true,
      authorizationMetadataProvider: `${PROVIDERS}.ProxyAuthorizationMetadataProvider`,
      enableAclRpcHookForClusterMode: true,
      innerClientAuthenticationCredentials: JSON.stringify(signer),
    }),
    ...settings,
  }
  await mkdir(dir)
  await writeFile(join(dir, 'rmq-proxy.json'), JSON.stringify(config))
  return new Promise((resolve, reject) => {
    const child = new Child({
      name: 'proxy',
      command: 'java',
      args: [
        ...[...QUICK_JVM, '-Xmx512m'],
        ...[`-Duser.home=${dir}`, `-Djava.io.tmpdir=${dir}`, '-cp', jarsOf('proxy')],
        ...['org.apache.rocketmq.proxy.ProxyStartup', '-pc', join(dir, 'rmq-proxy.json')],
      ],
      env: { ROCKETMQ_HOME: dir, NAMESRV_ADDR: undefined },
      cwd: dir,
      logFile: join(dir, 'proxy.log'),
      onLine: (line) => line.includes('startup successfully') && resolve(child),
    })
    const limit = setTimeout(() => reject(new Error('the proxy did not start')), START_MS_MAX).unref()
    child.ended.then(async (how) => {
      clearTimeout(limit)
      reject(new Error(`the proxy ended with ${how}\n${await child.tail()}`))
    })
  })
}
