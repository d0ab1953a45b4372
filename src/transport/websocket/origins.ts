import type { Connection } from '../../base/host.ts'
import { dynamic, type Setting, text } from '../../base/setting.ts'
import { isLoopback } from '../../base/written/address.ts'

export function originsSetting(protocol: string): Setting<string> {
  return dynamic(
    text(
      '',
      `web pages that may connect with ${protocol}, besides those of localhost and of the broker's host`,
      {
        pattern: /^((\*|null|https?:\/\/[\w.:[\]-]+)(, *|$))*$/,
        expected: '* or origins such as https://app.example.com, joined by commas',
      },
    ),
  )
}

/**
 * Whether the page with this `Origin` may connect. Browsers let any page open a WebSocket to any address, also to
 * loopback, and add the user's client certificate.
 * @param listed further origins, joined by commas, or `*`
 */
export function isAllowedOrigin(
  { host, origin }: { readonly host: string; readonly origin: string },
  connection: Pick<Connection, 'local' | 'tls'>,
  listed: string,
): boolean {
  // Allow origins that are not web pages. `null` is not exempt, because any page can get it in a sandboxed frame.
  if (!/^(https?:|null$)/i.test(origin)) return true
  if (listed.split(',').some((each) => ['*', origin].includes(each.trim().toLowerCase()))) return true
  const name = hostNameOf(origin)
  if (name === undefined) return false
  if (isLoopback(name)) return true
  // On loopback, trust Host only with TLS: a foreign name can resolve there (DNS rebinding), but has no certificate.
  const isOwnName = !isLoopback(connection.local.host) || connection.tls !== undefined
  return isOwnName && name === hostNameOf(`http://${host}`)
}

function hostNameOf(url: string): string | undefined {
  return URL.canParse(url) ? new URL(url).hostname.replace(/^\[|\]$/g, '') : undefined
}
