import type { Broker } from '../../../../broker/broker.ts'
import type { Cluster } from '../../../../cluster/cluster.ts'
import { hasDataOf } from '../../../../protocol/model/port-facts.ts'
import type { GatewayFactory } from '../../../contract/gateway.ts'
import { IgnoredRequestLog } from '../../../contract/ignored.ts'
import type { Service, ServiceContext } from '../../../contract/service.ts'
import { amqpModel } from '../../model/amqp-model.ts'
import type { StartupImport } from './definitions/startup-import.ts'

type Context = ServiceContext<{ readonly amqpDefinitionsFile: string }>

/** The process-wide part of the management API. The import at startup also runs if the port is off. */
export class ManagementService implements Service {
  readonly #context: Context
  readonly #ignored: IgnoredRequestLog
  #startup: StartupImport | undefined

  constructor(context: Context) {
    this.#context = context
    this.#ignored = new IgnoredRequestLog(context.host.log)
  }

  async prepare(): Promise<void> {
    const { host, management, settings } = this.#context
    if (settings.amqpDefinitionsFile === '') return
    const { StartupImport } = await import('./management-code.ts')
    const { countMax } = management.hostAccounts.tables.users
    this.#startup = new StartupImport(host.disk, settings.amqpDefinitionsFile, countMax, () =>
      management.protocols().some((each) => hasDataOf(each, 'amqp')),
    )
  }

  opened(broker: Broker, cluster: Cluster): void {
    const accounts = this.#context.management.hostAccounts
    broker.feature(amqpModel).vhostDirectory.onDeleted((vhost) => accounts.removeVhostPermissions(vhost))
    this.#startup?.watch({ accounts, broker, cluster, ignored: this.#ignored })
  }

  async load(): Promise<GatewayFactory> {
    const { ManagementGateway } = await import('./management-code.ts')
    return (context) => new ManagementGateway(context, this.#context.management, this.#ignored)
  }
}
