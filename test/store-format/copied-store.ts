import { cpSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import type { Endpoint } from '#ternmq/base/host.ts'
import { connect } from '#ternmq/client/index.ts'
import { decodeReplicationStatus } from '#ternmq/protocol/body/replication-status.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { until } from '../harness/eventually.ts'
import { freePorts } from '../harness/free-ports.ts'
import { ServerProcess } from '../harness/server-process.ts'
import { ROOT } from './released-program.ts'

/**
 * Starts a master with a store, lets a new slave copy it, kills both, and replaces the store by
 * that of the slave.
 * @param file settings of the master
 * @param nodeArgs arguments of both processes
 */
export async function replaceByCopy(
  t: TestContext,
  { file, nodeArgs, store }: { file: string; nodeArgs: readonly string[]; store: string },
): Promise<void> {
  const copy = `${store}-copy`
  const { ha } = await freePorts()
  const secret = { TERNMQ_HA_SECRET: 'ha-secret' }
  const master = new ServerProcess(t, ['start', '-c', file], {
    environment: { ...secret, TERNMQ_HA_LISTEN_PORT: String(ha) },
    nodeArgs,
  })
  const { broker: address, clients } = await master.logged('ready')
  const namesrvAddr = String(clients).replace('NAMESRV_ADDR=', '')
  // slaves do not copy the users
  cpSync(join(store, 'auth'), join(copy, 'auth'), { recursive: true })
  const slave = new ServerProcess(t, ['broker', '-c', file], {
    environment: {
      ...secret,
      TERNMQ_BROKER_ID: '1',
      TERNMQ_BROKER_NAME: 'broker-a',
      TERNMQ_BROKER_ROLE: 'SLAVE',
      TERNMQ_INNER_CLIENT_AUTHENTICATION_CREDENTIALS: JSON.stringify(ROOT),
      TERNMQ_NAMESRV_ADDR: namesrvAddr,
      TERNMQ_STORE_PATH_ROOT_DIR: copy,
    },
    nodeArgs,
  })
  await slave.logged('copying the log of the master')
  const client = await connect({ namesrv: namesrvAddr, ...ROOT })
  const { host, port } = address as Endpoint
  await until(async () => {
    const { body } = await client.admin.ask(`${host}:${port}`, { code: RequestCode.TERN_GET_REPLICATION })
    return decodeReplicationStatus(body).slaves.some(({ isInSync }) => isInSync)
  })
  await client.close()
  for (const server of [slave, master]) server.signal('SIGKILL')
  await Promise.all([slave.ended, master.ended])
  rmSync(store, { recursive: true })
  renameSync(copy, store)
}
