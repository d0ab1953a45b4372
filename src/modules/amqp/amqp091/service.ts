import type { Connection } from '../../../base/host.ts'
import { gauge, type Metric, singleSample } from '../../../base/metric.ts'
import type { Broker } from '../../../broker/broker.ts'
import { AMQP_ADDRESS_INFO, AMQP_MARKS_INFO, AMQP_WARNING_INFO } from '../../../protocol/model/port-facts.ts'
import type { GatewayFactory } from '../../contract/gateway.ts'
import { ProbeDetectingConnection, ProbeMarks } from '../../contract/probe-marks.ts'
import type { Service, ServiceContext } from '../../contract/service.ts'
import type { AmqpGateway } from './amqp-gateway.ts'
import { PROBE_PREFIX } from './dialect.ts'
import type { AmqpSettings } from './settings.ts'

/** The process-wide part of AMQP: metrics, probes, and loading the gateway. */
export class AmqpService implements Service {
  readonly metrics: readonly Metric<undefined>[] = [
    gauge('ternmq_amqp_connections', 'Connections of AMQP clients', [], () =>
      singleSample(this.#gateway?.connectionCount ?? 0),
    ),
    gauge('ternmq_amqp_blocked_connections', 'AMQP connections that wait for disk space', [], () =>
      singleSample(this.#gateway?.sumOf(({ isBlocked }) => Number(isBlocked)) ?? 0),
    ),
    gauge('ternmq_amqp_channels', 'Channels of AMQP clients', [], () =>
      singleSample(this.#gateway?.sumOf(({ inputs }) => inputs.size) ?? 0),
    ),
  ]
  readonly #marks = new ProbeMarks()
  readonly #context: ServiceContext<AmqpSettings>

  constructor(context: ServiceContext<AmqpSettings>) {
    this.#context = context
  }

  get #gateway(): AmqpGateway | undefined {
    return this.#context.port.gateway as AmqpGateway | undefined
  }

  opened({ topics }: Broker): void {
    topics.locksStreams = () => this.#context.management.hostAccounts.isEnforced
  }

  async load(): Promise<GatewayFactory> {
    const { AmqpGateway } = await import('./gateway-code.ts')
    const { management, settings } = this.#context
    return (context) => {
      const given = { accounts: management.hostAccounts, settings }
      return new AmqpGateway(context, given, async () => {
        const { amqp10Gateway } = await import('../amqp10/gateway-code.ts')
        return () => amqp10Gateway(context, given)
      })
    }
  }

  wrap(connection: Connection): Connection {
    return new ProbeDetectingConnection(connection, PROBE_PREFIX, this.#marks)
  }

  facts(): Record<string, string> {
    const { management, port } = this.#context
    if (port.address === '') return {}
    const warning = management.hostAccounts.warnings().join('; ')
    return {
      [AMQP_ADDRESS_INFO]: port.address,
      [AMQP_MARKS_INFO]: this.#marks.text,
      ...(warning && { [AMQP_WARNING_INFO]: warning }),
    }
  }
}
