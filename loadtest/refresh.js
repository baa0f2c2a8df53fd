// Fills the cluster with LOGINS refresh tokens, and then refreshes random ones for the rest of the run. Unlike a few tokens that
// are rotated again and again, these do not fit into a node's caches. The script needs an admin token.
import { arrivals, finish, load, number, prepare, thresholds, trendStats } from './lib/keyraft.js';
import { fillOrRefresh } from './lib/flows.js';
import { summarise } from './lib/summary.js';

const l = load(500, '10m');
const logins = number('LOGINS', 100000, 1, 1e8);
const users = number('USERS', 100, 1, 10000);
const perSession = number('PER_SESSION', 200, 1, 1e6);

// A virtual user cannot share its tokens, so one that is added later would begin to fill again.
l.maxVUs = l.vus;

export const options = {
  scenarios: { refresh: arrivals('visit', l, l.rate) },
  thresholds: thresholds(['authorize', 'login', 'code', 'refresh']),
  summaryTrendStats: trendStats,
  noCookiesReset: true,
};

export const setup = prepare({ users }, l.duration);
export const teardown = finish;
export const handleSummary = summarise('refresh', 'Refreshes of random logins', l.duration, { ...l, logins, users, perSession });
export const visit = (data) => fillOrRefresh(data, Math.ceil(logins / l.vus), perSession);
