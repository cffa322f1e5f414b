// Checks the gateway's certificate as its clients will, and explains to an operator what is wrong
// with its files. Each text ends with a remedy, after its last semicolon. Any thread may use this
// file.
#pragma once

#include <openssl/ssl.h>

#include <cstdint>
#include <string>
#include <vector>

#include "config/gateway.hpp"

namespace sluice::gateway {

// Explains why OpenSSL has rejected the certificate or key. Returns "" for an unusual cause.
std::string why_unusable(const config::Gateway& settings);

// All fields are zero or empty if there is no certificate.
struct CertificateVerdict {
  // The certificate expires at this Unix time, or its issuer's does if that is earlier.
  std::uint64_t ends_s = 0;
  std::uint64_t lasts_s = 0;  // This is the whole validity period of that certificate.
  std::string wrong_dates;  // This text is set if the certificate has expired or is not valid yet.
  // This text is set if the certificate does not match the host in gateway.url.
  std::string wrong_name;
  // The warnings include both texts above, an approaching expiry, and an expired CA certificate.
  std::vector<std::string> warnings;
};
CertificateVerdict judge_certificate(SSL_CTX* tls, const config::Gateway& settings,
                                     std::uint64_t now_s);

}  // namespace sluice::gateway
