import { openApiDocument, pathOf } from '#ternmq/dashboard/api/openapi.ts'
import { exporterMetrics } from '#ternmq/monitoring/exporter/exporter-metrics.ts'
import { processMetrics } from '#ternmq/monitoring/process-metrics.ts'
import { api, apiVerbs } from '#ternmq/server/offers.ts'
import type { Entry } from './entry.ts'
import type { HttpObservation } from './product.ts'

/** Routes with their methods and the content type of their responses. */
export function publishedRoutes({ routes, contentTypes }: HttpObservation): Entry[] {
  const urls = [...new Set(routes.map(({ url }) => url))]
  const probes = urls.map((url) => {
    const methods = routes.filter((route) => route.url === url).flatMap(({ method }) => method)
    return received(url, [...methods, contentTypes.get(url) ?? ''])
  })
  return [...probes, ...apiRoutes()]
}

/** The routes of the API with their methods, and the options that each verb takes there. */
function apiRoutes(): Entry[] {
  const given = (name: string, facts: readonly string[], isOptional = false): Entry => ({
    name,
    facts,
    isOptional,
    isGiven: true,
    isReceived: false,
  })
  // in a name, a dot would begin a member
  const uses = new Map<string, string[]>()
  for (const [path, operations] of Object.entries(openApiDocument(api, '').paths)) {
    const [name = '', ending] = path.split('.')
    const methods = Object.keys(operations).map(
      (method) => method.toUpperCase() + (ending ? ` .${ending}` : ''),
    )
    uses.set(name, [...(uses.get(name) ?? []), ...methods])
  }
  const routes = [...uses].map(([name, methods]) => given(name, [...methods, '{}']))
  const options = apiVerbs.flatMap((offer) =>
    Object.entries(offer.options).map(([name, { form, isRequired }]) =>
      given(`${pathOf(offer)} ${name}`, [form === '' ? 'switch' : 'value'], !isRequired),
    ),
  )
  return [given('/', ['GET']), ...routes, ...options]
}

/** Metrics with type, unit and labels, including those without values. */
export async function publishedMetrics({ brokerMetrics, metricsText }: HttpObservation): Promise<Entry[]> {
  const [, sharedText = ''] = /^process_cpu_seconds_total\{(.*)\}/m.exec(metricsText) ?? []
  const shared = [...sharedText.matchAll(/(\w+)="/g)].map(([, label]) => label)
  const ofPage = [...metricsText.matchAll(/^# TYPE (\w+) (\w+)$/gm)].map(([, name = '', type]) => {
    // the page does not show the labels of a metric without values
    const labels = [...processMetrics, ...brokerMetrics].find((each) => each.name === name)?.labels ?? []
    const unit = /_(bytes|seconds|milliseconds)(?=_|$)/.exec(name)?.[1]
    const facts = [String(type), ...(unit ? [unit] : [])]
    return received(name, [...facts, ...[...shared, ...labels].map((label) => `label ${label}`)])
  })
  const ofExporter = exporterMetrics.map(({ kind, labels, name }) =>
    received(name, [kind, 'style=exporter', ...labels.map((label) => `label ${label}`)]),
  )
  return [...ofPage, ...ofExporter]
}

function received(name: string, facts: readonly string[]): Entry {
  return { name, facts, isOptional: false, isGiven: false, isReceived: true }
}
