import { errors, type JWTPayload, jwtVerify } from 'jose'
import { claimOf, unverifiedPartOf } from '../../auth/identity.ts'
import { EXPIRY_TOLERANCE_MS, TokenRefused, type VerifiedToken } from '../../auth/tokens.ts'
import { isUsername } from '../../auth/user.ts'
import { dateOf } from '../../base/host/date-of.ts'
import type { Clock } from '../../base/host.ts'
import type { IssuerSettings } from './identity-file.ts'
import type { IssuerKeys } from './issuer-keys.ts'

/** With a symmetric algorithm, everyone who can check a token could also make one. */
const ASYMMETRIC = /^([RPE]S(256|384|512)|EdDSA|Ed25519)$/

const RABBITMQ_SCOPE = /^(configure|write|read|tag):/

export interface Issuer {
  readonly settings: IssuerSettings
  readonly keys: IssuerKeys
}

/** Checks a token with the keys of its issuer, never with one that it names. @throws TokenRefused; MqError busy */
export async function verifyToken(
  { keys, settings }: Issuer,
  token: string,
  clock: Clock,
): Promise<VerifiedToken> {
  const { alg, kid } = unverifiedPartOf(token, 'header')
  if (typeof alg !== 'string' || !ASYMMETRIC.test(alg))
    throw new TokenRefused('it is not signed with a public key algorithm')
  let cause = 'its issuer has no key with its key id'
  for (const signer of await keys.withId(kid))
    try {
      const { payload } = await jwtVerify(token, signer.key, {
        algorithms: [typeof signer.jwk.alg === 'string' ? signer.jwk.alg : alg],
        issuer: settings.url,
        audience: settings.audience,
        requiredClaims: ['exp'],
        clockTolerance: EXPIRY_TOLERANCE_MS / 1000,
        currentDate: dateOf(clock),
      })
      return {
        ...identityIn(payload, settings),
        expiresMs: Number(payload.exp) * 1000,
        allowsPlain: settings.allowPlain,
        signer,
      }
    } catch (error) {
      throwIfFinal(error, settings)
      cause = 'its signature is wrong'
    }
  throw new TokenRefused(cause)
}

/** Returns only if another key could accept the token. The library checks the claims after the signature. */
function throwIfFinal(error: unknown, settings: IssuerSettings): void {
  if (error instanceof TokenRefused) throw error
  if (error instanceof errors.JWTExpired) throw new TokenRefused('it has expired')
  if (error instanceof errors.JWTClaimValidationFailed)
    throw new TokenRefused(claimProblemOf(error.claim, settings))
}

function claimProblemOf(claim: string, { audience }: IssuerSettings): string {
  if (claim === 'aud')
    return `its claim aud lacks ${audience}. Add that audience at the provider; in Keycloak, with an audience mapper`
  return claim === 'nbf'
    ? 'it is not valid yet. Compare the clocks'
    : `its claim ${claim} is missing or wrong`
}

function identityIn(
  claims: JWTPayload,
  settings: IssuerSettings,
): Pick<VerifiedToken, 'name' | 'roles' | 'scopes'> {
  const { rabbitmqScopes: prefix, rolesClaim, userClaim, userPrefix } = settings
  const user = claimOf(claims, userClaim)
  if (typeof user !== 'string' || user === '' || !isUsername(userPrefix + user))
    throw new TokenRefused(
      `its claim ${userClaim} must be a name of 1 to 128 characters without spaces. See userClaim`,
    )
  const given = textsIn(claimOf(claims, rolesClaim))
  const roles = settings.roles.flatMap(([name, mapped]) => (given.includes(name) ? mapped : []))
  const scopes =
    prefix === undefined
      ? []
      : textsIn(claims.scope).flatMap((scope) => (scope.startsWith(prefix) ? scope.slice(prefix.length) : []))
  return {
    name: userPrefix + user,
    roles: [...new Set(roles)],
    scopes: scopes.filter((each) => RABBITMQ_SCOPE.test(each)),
  }
}

/** A claim with several values is a list, or a text with spaces between them. */
function textsIn(claim: unknown): string[] {
  if (typeof claim === 'string') return claim.split(' ')
  return Array.isArray(claim) ? claim.filter((each) => typeof each === 'string') : []
}
