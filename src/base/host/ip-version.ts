// For layers that may not import `node:net`. This function opens no socket.
export { isIP } from 'node:net'
