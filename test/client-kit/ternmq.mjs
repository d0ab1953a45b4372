import { join } from 'node:path'
import { environmentName } from '#ternmq/server/config/config.ts'
import { BrokerProcess } from '#ternmq/test/harness/broker-process.ts'
import { startCluster } from '#ternmq/test/harness/cluster.ts'
import { freePorts } from '#ternmq/test/harness/free-ports.ts'
import { tlsServer } from '../interop/runner/settings.mjs'

/**
 * Starts one broker with a certificate, or with the shape `raft` a group.
 * @param listeners returns the settings that open the protocol's ports, for the free ports of a broker
 * @returns `server` and its free `ports`. In a group, that is a follower of `cluster`
 */
export async function startServer(t, { dir, settings, shape = 'single' }, listeners) {
  const ports = await Promise.all(Array.from({ length: shape === 'raft' ? 3 : 1 }, () => freePorts()))
  const each = (index) => ({ logPath: join(dir, `broker-${index}.log`), settings: listeners(ports[index]) })
  // secrets cannot be flags
  const environment = Object.fromEntries(
    Object.entries({ ...tlsServer, ...settings }).map(([name, value]) => [environmentName(name), value]),
  )
  // `startCluster` waits for readiness, which a full disk prevents
  if (shape === 'single')
    return { ports: ports[0], server: await BrokerProcess.start(t, { ...each(0), environment }) }
  const cluster = await startCluster({ t, shape, each, environment })
  const follower = (await cluster.leader()) === cluster.broker(0) ? 1 : 0
  return { ports: ports[follower], server: cluster.broker(follower), cluster }
}
