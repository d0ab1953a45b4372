import type { Host } from '../../base/host.ts'
import { endpointText } from '../../base/written/address.ts'
import type { Trends } from '../../broker/admin/reports/trends.ts'
import type { FeatureFactory } from '../../broker/broker.ts'
import type { Alerting } from '../../broker/tables/alerts/alerting.ts'
import type { BrokerSetup } from '../../cluster/process-parts.ts'
import type { Auth } from '../../security/auth.ts'
import { advertisedOf, haAddressOf } from '../config/addresses.ts'
import { brokerSettingsOf, followConfig, storeSettingsOf } from '../config/broker-config.ts'
import { noteBrokerName } from '../config/broker-identity.ts'
import { listenFor } from '../config/listening.ts'
import type { LiveConfig } from '../config/live-config.ts'
import { catalogueOf } from './catalogue.ts'

interface Parts {
  readonly host: Host
  readonly config: LiveConfig
  readonly auth: Auth
  readonly processId: number
  /** See `ListedBroker`. */
  readonly startId: string
  readonly namesrvAddrs: readonly string[]
  /** Undefined if the process does not check for alerts. */
  readonly alerting: Alerting | undefined
  /** Undefined if the process records no history. */
  readonly trends: Trends | undefined
  /** Undefined without a bucket. */
  readonly tier: FeatureFactory | undefined
  /** See `Monitors`. */
  readonly tlsWarning: () => string
  readonly onJoined?: () => void
}

/** Called once per process: its brokers share the history of their registrations. */
export function brokerSetupOf({
  alerting,
  trends,
  auth,
  config,
  host,
  namesrvAddrs,
  onJoined,
  processId,
  startId,
  tier,
  tlsWarning,
}: Parts): BrokerSetup {
  const { values } = config
  const history = { wasAccepted: false }
  return {
    features: [...config.modules.flatMap(({ features }) => features), ...(tier ? [tier] : [])],
    monitors: { alerting, trends, tlsWarning },
    hasBucket: tier !== undefined,
    files: catalogueOf(config.modules),
    advertised: (port) => advertisedOf(host, values, port),
    storeSettings: () => storeSettingsOf(values, { memoryBytes: host.memoryBytes, processId }),
    brokerSettings: (advertised) => brokerSettingsOf(values, advertised, config.sources),
    registration: ({ settings }) => ({
      namesrvAddrs,
      history,
      startId,
      directAddr: settings.direct && endpointText(settings.direct),
      periodMs: values.registerNameServerPeriod,
      haServerAddr: endpointText(haAddressOf(values, settings)),
    }),
    opened: (broker) => {
      noteBrokerName(host, values.storePathRootDir, values.brokerName)
      followConfig(config, broker)
      auth.opened(broker)
      if (broker.catalogue.isJoined) onJoined?.()
      else broker.catalogue.listen(() => broker.catalogue.isJoined && onJoined?.())
    },
    listenFor,
  }
}
