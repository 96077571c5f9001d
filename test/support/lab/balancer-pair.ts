// The setup of a load balancer with real HAProxy, and with the address recipe's default options.

/** Each HAProxy answers with the name of its host. The backend exists only for the recipe. */
export const HAPROXY = `
cat >>/etc/haproxy/haproxy.cfg <<END
frontend site
  bind :80
  http-request return content-type text/plain string $(hostname)
backend app
  server lb1 10.0.0.1:8080
  server lb2 10.0.0.2:8080
END
systemctl enable haproxy; systemctl restart haproxy`;

export function addRecipes(ip: string): string {
  return `
reeve recipe add haproxy -set backend=app -now
reeve recipe add address -set address=${ip}/32 -set interface=eth0 -now`;
}
