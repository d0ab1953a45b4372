import { type Exchange, type Headers, send } from './exchange.ts'
import { HttpError } from './http-error.ts'

/** The page's Content Security Policy. It allows inline styles, which Mantine needs, but no inline scripts. */
const CONTENT_SECURITY_POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self' 'unsafe-inline'",
  "img-src 'self' data:",
  "font-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join('; ')

/** The default security headers of every dashboard response. */
export const SECURITY_HEADERS: Headers = {
  'content-security-policy': "default-src 'none'; frame-ancestors 'none'",
  'x-frame-options': 'DENY',
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  'cache-control': 'no-store',
}

const contentTypes: Readonly<Record<string, string>> = {
  html: 'text/html; charset=utf-8',
  js: 'text/javascript; charset=utf-8',
  css: 'text/css; charset=utf-8',
  txt: 'text/plain; charset=utf-8',
  svg: 'image/svg+xml',
  png: 'image/png',
  woff2: 'font/woff2',
}

/** Reads a file of the built page. Undefined if it does not exist. */
export type ReadPageFile = (name: string) => Promise<Uint8Array | undefined>

/**
 * Sends a static file of the dashboard.
 * @param name a result of `pageFileOf`
 * @throws HttpError notFound
 */
export async function sendPageFile(exchange: Exchange, name: string, read: ReadPageFile): Promise<void> {
  const takesGzip = /(^|,)\s*gzip\s*(;\s*q=(1|0\.\d*[1-9])[\d.]*\s*)?(,|$)/.test(
    exchange.header('accept-encoding') ?? '',
  )
  const packed = takesGzip ? await read(`${name}.gz`) : undefined
  const content = packed ?? (await read(name))
  if (!content) throw new HttpError('notFound', `The dashboard has no file ${name}. Load the page again.`)
  const extension = name.slice(name.lastIndexOf('.') + 1)
  const headers = {
    'content-type': Object.hasOwn(contentTypes, extension)
      ? String(contentTypes[extension])
      : 'application/octet-stream',
    'content-security-policy': CONTENT_SECURITY_POLICY,
    // Assets can be cached forever, because their names contain a content hash.
    'cache-control': name.startsWith('assets/') ? 'max-age=31536000, immutable' : 'no-cache',
    vary: 'accept-encoding',
    ...(packed && { 'content-encoding': 'gzip' }),
  }
  send(exchange, 200, headers, content)
}
