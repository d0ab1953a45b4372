import { readFileSync } from 'node:fs'
import type { TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { type ConfirmChannel, connect } from 'amqplib'
import { freePorts } from '../harness/free-ports.ts'
import { ManagementClient } from '../harness/management-client.ts'
import { TestSystem } from '../harness/test-system.ts'

/** It has the users admin, app and old, and the virtual host shop. */
export const DEFINITIONS_PATH: string = fileURLToPath(
  new URL('../../../test/fixtures/definitions.json', import.meta.url),
)
export const DEFINITIONS: Buffer = readFileSync(DEFINITIONS_PATH)

export interface AmqpSite {
  readonly system: TestSystem
  readonly api: ManagementClient
  channel(user?: string, vhost?: string): Promise<ConfirmChannel>
}

/** Starts a broker with both AMQP ports. */
export async function amqpSite(t: TestContext, given: Record<string, string> = {}): Promise<AmqpSite> {
  const { broker, http } = await freePorts()
  const settings = { amqpListenPort: `${broker}`, amqpManagementPort: `${http}`, ...given }
  return {
    system: await TestSystem.start(t, { settings, onDisk: 'amqpDefinitionsFile' in given }),
    api: new ManagementClient(http),
    async channel(user = 'guest', vhost = '') {
      const connection = await connect(`amqp://${user}:${user}@127.0.0.1:${broker}/${vhost}`)
      // the calls that fail have these errors too
      return (await connection.on('error', () => undefined).createConfirmChannel()).on(
        'error',
        () => undefined,
      )
    },
  }
}
