import { gauge, type Metric, one } from '../../base/metric.ts'
import type { GatewayFactory } from '../contract/gateway.ts'
import type { Service, ServiceContext } from '../contract/service.ts'
import type { AmqpGateway } from './amqp-gateway.ts'
import type { AmqpSettings } from './settings.ts'

/** AMQP in one process. */
export class AmqpService implements Service {
  readonly metrics: readonly Metric<undefined>[] = [
    gauge('ternmq_amqp_connections', 'Connections of AMQP clients', [], () =>
      one(this.#gateway?.connectionCount ?? 0),
    ),
    gauge('ternmq_amqp_blocked_connections', 'AMQP connections that wait for disk space', [], () =>
      one(this.#gateway?.sumOf(({ isBlocked }) => Number(isBlocked)) ?? 0),
    ),
    gauge('ternmq_amqp_channels', 'Channels of AMQP clients', [], () =>
      one(this.#gateway?.sumOf(({ inputs }) => inputs.size) ?? 0),
    ),
  ]
  readonly #context: ServiceContext<AmqpSettings>

  constructor(context: ServiceContext<AmqpSettings>) {
    this.#context = context
  }

  get #gateway(): AmqpGateway | undefined {
    return this.#context.port.gateway as AmqpGateway | undefined
  }

  async load(): Promise<GatewayFactory> {
    const { AmqpGateway } = await import('./gateway-code.ts')
    const { management, settings } = this.#context
    return (context) => new AmqpGateway(context, { accounts: management.hostAccounts, settings })
  }
}
