/** Has the last run that has succeeded on this host, for each job with `catch_up`. */
export const CATCH_UP_FILE = 'catch-up.json';
