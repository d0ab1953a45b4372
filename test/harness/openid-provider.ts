import { generateKeyPairSync } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import type { AddressInfo } from 'node:net'
import type { TestContext } from 'node:test'
import { pathToFileURL } from 'node:url'

export const CLIENT = { client_id: 'dashboard', client_secret: 'client-secret' }

/**
 * Starts `oidc-provider` on loopback. It logs in any name with any password, and gives the role `mq-ops` to `olga`.
 * @returns its address, and a function that registers the dashboard's callback and begins to serve
 */
export async function startProvider(t: TestContext, tokenSeconds: number) {
  // by its path, because the package has no types
  const { default: Provider } = await import(
    pathToFileURL(createRequire(import.meta.url).resolve('oidc-provider')).href
  )
  const server = createServer().listen(0, '127.0.0.1')
  const stop = (): void => {
    server.close()
    server.closeAllConnections()
  }
  t.after(stop)
  await once(server, 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const key = generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ format: 'jwk' })
  const client = { ...CLIENT, grant_types: ['authorization_code', 'refresh_token'] }
  const counts = { tokens: 0 }
  const serve = (callback: string): void => {
    const provider = new Provider(url, {
      clients: [{ ...client, redirect_uris: [callback] }],
      jwks: { keys: [key] },
      pkce: { required: () => true },
      ttl: {
        AccessToken: tokenSeconds,
        Grant: 600,
        IdToken: 600,
        Interaction: 600,
        RefreshToken: 600,
        Session: 600,
      },
      issueRefreshToken: () => true,
      extraTokenClaims: (_: unknown, { accountId }: { accountId: string }) => {
        counts.tokens++
        return { roles: accountId === 'olga' ? ['mq-ops'] : [] }
      },
      features: {
        resourceIndicators: {
          defaultResource: () => 'urn:ternmq',
          useGrantedResource: () => true,
          getResourceServerInfo: () => ({ scope: 'openid', audience: 'ternmq', accessTokenFormat: 'jwt' }),
        },
      },
    })
    server.removeAllListeners('request').on('request', provider.callback())
  }
  serve('http://127.0.0.1/unused')
  return { counts, serve, stop, url }
}
