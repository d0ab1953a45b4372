import type { Host } from '../../base/host.ts'
import { endpointText } from '../../base/written/address.ts'
import type { Trends } from '../../broker/admin/reports/trends.ts'
import type { FeatureFactory } from '../../broker/broker.ts'
import type { Certificates } from '../../broker/broker-parts.ts'
import type { Alerting } from '../../broker/tables/alerts/alerting.ts'
import type { BrokerSetup } from '../../cluster/process-parts.ts'
import type { Auth } from '../../security/auth.ts'
import { haAddressOf, resolveAdvertised } from '../config/addresses.ts'
import { applyConfigChanges, brokerSettingsOf, storeSettingsOf } from '../config/broker-config.ts'
import { saveBrokerName } from '../config/broker-identity.ts'
import { listenFor } from '../config/listening.ts'
import type { LiveConfig } from '../config/live-config.ts'
import { fileCatalogueOf } from './catalogue.ts'

interface BrokerSetupParts {
  readonly host: Host
  readonly config: LiveConfig
  readonly auth: Auth
  readonly processId: number
  /** Distinguishes this broker process from all others. */
  readonly startId: string
  readonly namesrvAddrs: readonly string[]
  /** The alert checker. Undefined if the process does not check for alerts. */
  readonly alerting: Alerting | undefined
  /** The recorder of the metrics history. Undefined if the process records none. */
  readonly trends: Trends | undefined
  /** Creates the tiered storage feature. Undefined if no bucket is configured. */
  readonly tier: FeatureFactory | undefined
  readonly certificates: Certificates
  readonly onJoined?: () => void
}

/** Builds what a broker needs to start. Call it once per process, so restarts share the registration history. */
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
  certificates,
}: BrokerSetupParts): BrokerSetup {
  const { values } = config
  const history = { wasAccepted: false }
  return {
    features: [...config.modules.flatMap(({ features }) => features), ...(tier ? [tier] : [])],
    monitors: { alerting, trends, certificates, identityProviders: auth.issuers },
    hasBucket: tier !== undefined,
    files: fileCatalogueOf(config.modules),
    advertised: (port) => resolveAdvertised(host, values, port),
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
      saveBrokerName(host, values.storePathRootDir, values.brokerName)
      applyConfigChanges(config, broker)
      auth.opened(broker)
      if (broker.catalogue.isJoined) onJoined?.()
      else broker.catalogue.listen(() => broker.catalogue.isJoined && onJoined?.())
    },
    listenFor,
  }
}
