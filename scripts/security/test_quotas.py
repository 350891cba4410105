"""Client quotas of each kind. `rates` is a measurement and needs an idle core; the other parts pass on any machine."""
import quota_rates
import quota_throttles
import servers

PARTS = {
    "rates": quota_rates.rates,
    "throttles": quota_throttles.throttles,
    "precedence": quota_throttles.precedence,
    "clients": quota_throttles.clients,
    "silence": quota_throttles.silence,
}

if __name__ == "__main__":
    servers.main(__doc__, PARTS)
