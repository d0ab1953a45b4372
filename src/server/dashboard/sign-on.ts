// The login at an identity provider: OpenID Connect's authorization code flow, with PKCE, state and nonce.

import type * as Oidc from 'openid-client'
import { claimOf, type SignOnSettings, unverifiedPartOf } from '../../auth/identity.ts'
import { messageOf } from '../../base/errors.ts'
import type { Random } from '../../base/host.ts'
import type { Grant, SignOn } from '../../dashboard/access/sign-on-route.ts'
import { HttpError } from '../../dashboard/http-error.ts'
import { credentialsOfToken } from '../../protocol/frame/signature.ts'

const TIMEOUT_SECONDS = 10

export function signOnAt(settings: SignOnSettings, random: Random): SignOn {
  return {
    begin: (callback) => beginSignOn(settings, random, callback),
    finish: (pending, query) => finishSignOn(settings, pending, query),
  }
}

function beginSignOn(
  settings: SignOnSettings,
  random: Random,
  callback: string,
): Promise<{ url: string; pending: string }> {
  return withProvider(settings, async (oidc, provider) => {
    const [state = '', nonce = '', verifier = ''] = [16, 16, 32].map((count) =>
      random.bytes(count).toString('base64url'),
    )
    const url = oidc.buildAuthorizationUrl(provider, {
      redirect_uri: callback,
      scope: settings.scope,
      state,
      nonce,
      code_challenge: await oidc.calculatePKCECodeChallenge(verifier),
      code_challenge_method: 'S256',
    })
    return {
      url: url.href,
      pending: [state, nonce, verifier, Buffer.from(callback).toString('base64url')].join('.'),
    }
  })
}

function finishSignOn(settings: SignOnSettings, pending: string, query: string): Promise<Grant> {
  const [expectedState = '', expectedNonce = '', pkceCodeVerifier = '', callback = ''] = pending.split('.')
  return withProvider(settings, async (oidc, provider) => {
    const grantOf = (
      { access_token: token, refresh_token: next }: Oidc.TokenEndpointResponse,
      former?: string,
    ): Grant => {
      const [claims, refreshToken] = [unverifiedPartOf(token, 'claims'), next ?? former]
      return {
        // The name is only shown. Each server takes it from the token again.
        credentials: {
          ...credentialsOfToken(token),
          accessKey: settings.userPrefix + claimOf(claims, settings.userClaim),
        },
        expiresMs: Number(claims.exp) * 1000,
        refresh:
          refreshToken === undefined
            ? undefined
            : async () => grantOf(await oidc.refreshTokenGrant(provider, refreshToken), refreshToken),
      }
    }
    const url = new URL(`?${query}`, Buffer.from(callback, 'base64url').toString())
    return grantOf(
      await oidc.authorizationCodeGrant(provider, url, { expectedState, expectedNonce, pkceCodeVerifier }),
    )
  })
}

/** @throws HttpError loginRequired, with the cause */
async function withProvider<Result>(
  { clientId, clientSecret, url }: SignOnSettings,
  work: (oidc: typeof Oidc, provider: Oidc.Configuration) => Promise<Result>,
): Promise<Result> {
  const oidc = await import('openid-client')
  try {
    const proof = clientSecret === undefined ? oidc.None() : oidc.ClientSecretBasic(clientSecret)
    // The identity file allows HTTP only on loopback.
    const execute = url.startsWith('http:') ? [oidc.allowInsecureRequests] : []
    return await work(
      oidc,
      await oidc.discovery(new URL(url), clientId, {}, proof, { execute, timeout: TIMEOUT_SECONDS }),
    )
  } catch (error) {
    const isAnswer =
      error instanceof oidc.ResponseBodyError || error instanceof oidc.AuthorizationResponseError
    const cause = isAnswer ? (error.error_description ?? error.error) : messageOf(error)
    throw new HttpError(
      'loginRequired',
      `The login at ${url} has failed: ${cause.slice(0, 200)}. Passwords still work.`,
    )
  }
}
