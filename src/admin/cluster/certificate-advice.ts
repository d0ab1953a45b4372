/** By the codes of Node.js and OpenSSL, which the message of a failed connection ends with. */
const ADVICE: readonly (readonly [code: RegExp, advice: string])[] = [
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

/** What to do if a connection has failed because of the certificate. The server runs then, and its address works. */
export function certificateAdvice(errorMessage: string): string | undefined {
  return ADVICE.find(([code]) => code.test(errorMessage))?.[1]
}
