import { MqError } from '../base/errors.ts'
import { flag, integer, type Setting, secret, text, type ValuesOf, word } from '../base/setting.ts'
import { HOST } from '../base/written/address.ts'

const DAY_MS = 86_400_000

/** The labels that `metricsLabel` must not use: a duplicate label makes Prometheus reject the whole page. */
export const USED_LABELS: ReadonlySet<string> = new Set([
  ...['cluster', 'node_type', 'node_id', 'aggregation', 'topic', 'message_type', 'is_system', 'is_retry'],
  ...['consumer_group', 'language', 'version', 'protocol_type', 'consume_mode', 'storage_type'],
  ...['storage_medium', 'quantile', 'kind', 'action', 'namesrv', 'broker_role', 'slave', 'member', 'peer'],
  ...['broker', 'brokerIP', 'brokerHost', 'des', 'boottime', 'broker_version', 'group', 'msgModel'],
  ...['countOfOnlineConsumers', 'caddr', 'localaddr', 'clientAddr', 'clientId', 'kafka_call', 'kafka_error'],
  ...['queue_vhost', 'queue_name'],
])

/** Headers that HTTP or gRPC set themselves. */
const RESERVED_HEADERS =
  /^(content-(type|length|encoding)|te|host|connection|keep-alive|upgrade|expect|transfer-encoding|proxy-connection|http2-settings)$/i

const PAIRS_SYNTAX = 'name:value, joined by ","'

/** The metrics settings (docs/tools/metrics.md). The names are RocketMQ's, including those starting with `metric`. */
export const metricsSettings = {
  metricsExporterType: word(
    'DISABLE',
    ['DISABLE', 'OTLP_GRPC', 'OTLP_HTTP', 'PROM', 'LOG'],
    'where a broker provides its metrics, besides httpPort. OTLP_GRPC, OTLP_HTTP: sends them to an OpenTelemetry collector. PROM: at a port of their own. LOG: in its log',
  ),
  metricsGrpcExporterTarget: withValidation(
    text('', 'URL of the collector, for OTLP_GRPC and OTLP_HTTP. host:port means https://host:port'),
    'a URL such as http://collector:4317',
    checkTarget,
  ),
  metricsGrpcExporterHeader: withValidation(
    secret('headers of the requests to the collector'),
    PAIRS_SYNTAX,
    checkHeaders,
  ),
  metricGrpcExporterIntervalInMills: integer(
    60_000,
    { min: 100, max: DAY_MS, unit: 'ms' },
    'pause between two exports to the collector',
  ),
  metricGrpcExporterTimeOutInMills: integer(
    3000,
    { min: 1, max: DAY_MS, unit: 'ms' },
    'time for a request to the collector',
  ),
  metricLoggingExporterIntervalInMills: integer(
    10_000,
    { min: 100, max: DAY_MS, unit: 'ms' },
    'pause between two exports to the log',
  ),
  metricsInDelta: flag(false, 'whether counters are exported as their increase since the last export'),
  metricsLabel: withValidation(
    text('', 'further labels of all metrics of a broker'),
    PAIRS_SYNTAX,
    checkLabels,
  ),
  metricsForRabbitmq: flag(
    false,
    "whether /metrics also has the rabbitmq_* series that RabbitMQ's board for Grafana reads",
  ),
  metricsPromExporterPort: integer(5557, { min: 0, max: 65_535 }, 'port for PROM. 0: any free port'),
  metricsPromExporterHost: text('', 'address at which PROM listens. Empty: bindAddress', {
    pattern: new RegExp(`^(${HOST})?$`, 'i'),
    expected: 'one IP address or host name, without a port',
  }),
}

export type MetricsSettings = ValuesOf<typeof metricsSettings>

/** Reads `name:value,name:value`. A value may contain colons, and is empty if it is missing. */
export function pairsOf(given: string): [string, string][] {
  const entries = given.split(',').filter((entry) => entry.trim() !== '')
  return entries.map((entry) => {
    const [name = '', ...rest] = entry.split(':')
    return [name.trim(), rest.join(':').trim()]
  })
}

/** As in RocketMQ, a target without a scheme uses TLS. */
export function targetUrlOf(given: string): string {
  return given.includes('://') ? given : `https://${given}`
}

/**
 * Checks that an OTLP export has a collector address.
 * @throws MqError badSetting
 */
export function checkMetricsTarget(config: {
  readonly metricsExporterType: string
  readonly metricsGrpcExporterTarget: string
}): void {
  const { metricsExporterType: type, metricsGrpcExporterTarget: target } = config
  if (!type.startsWith('OTLP') || target !== '') return
  const example = `http://collector:${type === 'OTLP_GRPC' ? 4317 : 4318}`
  throw new MqError(
    'badSetting',
    `metricsExporterType=${type} needs the address of a collector: set metricsGrpcExporterTarget, such as ${example}`,
  )
}

/**
 * Adds validation to a setting.
 * @param problemOf returns the error text that follows the setting's name, or undefined for a valid value
 */
function withValidation(
  setting: Setting<string>,
  bounds: string,
  problemOf: (given: string) => string | undefined,
): Setting<string> {
  const parse = (name: string, given: string): string => {
    const problem = given === '' ? undefined : problemOf(given)
    if (problem !== undefined) throw new MqError('badSetting', `${name} ${problem}`)
    return setting.parse(name, given)
  }
  return { ...setting, bounds, parse }
}

/** Returns what is wrong with a collector URL, without quoting the URL, which may contain a password. */
function checkTarget(given: string): string | undefined {
  const url = targetUrlOf(given)
  if (/[@?#]/.test(url))
    return 'must have no user, password or query: put credentials into metricsGrpcExporterHeader'
  return /^https?:\/\//i.test(url) && URL.canParse(url)
    ? undefined
    : 'must be a URL such as http://collector:4317, or host:port for TLS'
}

function checkHeaders(given: string): string | undefined {
  const pairs = pairsOf(given)
  const wrong = pairs.findIndex(([name, value]) => !/^[\w.-]+$/.test(name) || !/^[ -~]+$/.test(value))
  if (wrong >= 0) return `must be ${PAIRS_SYNTAX}, in ASCII, but entry ${wrong + 1} is not`
  const own = pairs.findIndex(([name]) => RESERVED_HEADERS.test(name))
  return own >= 0 ? `has a header that the protocol sets itself: remove entry ${own + 1}` : undefined
}

function checkLabels(given: string): string | undefined {
  for (const [name, value] of pairsOf(given)) {
    if (!/^(?!__)[a-zA-Z_]\w*$/.test(name) || value === '')
      return `must be ${PAIRS_SYNTAX}, with names of a-z A-Z 0-9 _, such as env:prod,zone:a, got "${given.slice(0, 100)}"`
    if (USED_LABELS.has(name)) return `has the label ${name}, which metrics have already: choose another name`
  }
  return undefined
}
