/** Advice by Node.js or OpenSSL error code. The message of a failed connection ends with that code. */
const CERTIFICATE_ADVICE: readonly (readonly [code: RegExp, advice: string])[] = [
  [
    /\bERR_TLS_CERT_ALTNAME_INVALID\b/,
    'the certificate of the server does not contain this host: add it there, or use a host that it contains',
  ],
  [
    /\bCERT_(HAS_EXPIRED|NOT_YET_VALID)\b/,
    'the certificate of the server is not valid now: renew it, or correct the clock of this machine',
  ],
  [
    /SELF_SIGNED_CERT|\bUNABLE_TO_(VERIFY_LEAF_SIGNATURE|GET_ISSUER_CERT)/,
    'the certificate of the server is not trusted: set TERNMQ_TLS to a file with its CA certificate',
  ],
]

/** Returns advice if a connection failed because of the certificate, which means that the server was reached. */
export function certificateAdvice(errorMessage: string): string | undefined {
  return CERTIFICATE_ADVICE.find(([code]) => code.test(errorMessage))?.[1]
}
