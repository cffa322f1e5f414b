#include "dataplane/gateway/certificate.hpp"

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/x509v3.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <ctime>
#include <memory>
#include <string_view>

#include "sluice/agent/local_port.hpp"
#include "sluice/agent/pass.hpp"
#include "sluice/base/text.hpp"
#include "sluice/base/text_file.hpp"
#include "sluice/base/utf8.hpp"

namespace sluice::gateway {
namespace pem_files {
namespace {

constexpr std::size_t kMostBytes = 1 << 20;

using Bio = std::unique_ptr<BIO, decltype(&BIO_free)>;
using Certificate = std::unique_ptr<X509, decltype(&X509_free)>;
using Key = std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)>;

Bio reader_of(const std::string& bytes) {
  return {::BIO_new_mem_buf(bytes.data(), static_cast<int>(bytes.size())), BIO_free};
}

int no_passphrase(char* /*to*/, int /*size*/, int /*writes*/, void* /*user*/) {
  return 0;
}

std::string why_not_pem(const std::string& bytes, bool is_key) {
  if (trimmed(bytes).empty()) return "is empty; copy it again";
  if (to_utf8(bytes).contains("-----BEGIN ")) {
    if (encoding_of(bytes).unit_bytes != 1) return "is PEM in UTF-16; save it as plain ASCII";
    if (!bytes.contains('\n')) return "is PEM without line feeds; save it with LF or CR LF";
    return {};
  }
  const std::unique_ptr<PKCS12, decltype(&PKCS12_free)> bundle(
      ::d2i_PKCS12_bio(reader_of(bytes).get(), nullptr), PKCS12_free);
  if (bundle) {
    return fmt::format("is PKCS #12 (PFX), not PEM; convert it: openssl pkcs12 {} -in FILE",
                       is_key ? "-nocerts -noenc" : "-nokeys");
  }
  if (bytes[0] != '0') return "is not PEM; use a file with a line such as -----BEGIN ...-----";
  return fmt::format("is DER, not PEM; convert it: openssl {} -inform der -in FILE",
                     is_key ? "pkey" : "x509");
}

// Returns what is wrong with one file by itself, or else its bytes in `bytes`.
std::string fault_of(const std::string& path, bool is_key, std::string& bytes) {
  if (::access(path.c_str(), R_OK) != 0 && errno == EACCES) {
    return fmt::format("cannot be read: Permission denied; chgrp {0} {1} && chmod 640 {1}",
                       agent::kGatewayUser, path);
  }
  auto file = InputFile::open(path, kMostBytes);
  if (!file) return {};
  while (file->append_to(bytes).value_or(false)) {
  }
  if (std::string why = why_not_pem(bytes, is_key); !why.empty()) return why;
  const bool has_key = bytes.contains("PRIVATE KEY-----");
  const bool has_certificate = bytes.contains("CERTIFICATE-----");
  if (is_key ? has_key : has_certificate) {
    if (!is_key || !bytes.contains("ENCRYPTED")) return {};
    return "has a passphrase, which the gateway cannot prompt for; remove it: openssl pkey -in "
           "FILE";
  }
  if (has_key) return "is a private key, not a certificate; swap the two files";
  if (has_certificate) return "is a certificate, not a private key; name the key's file";
  if (bytes.contains("CERTIFICATE REQUEST"))
    return "is a certificate signing request; use the certificate that the CA issued for it";
  return fmt::format("has no {}; name the right file", is_key ? "private key" : "certificate");
}

std::string why_no_pair(const config::Gateway& settings, const std::string& chain,
                        const std::string& secret) {
  constexpr std::string_view kDamaged =
      "gateway.{}: cannot use {}: it is damaged or cut off; copy it again";
  const Key key(::PEM_read_bio_PrivateKey(reader_of(secret).get(), nullptr, no_passphrase, nullptr),
                EVP_PKEY_free);
  if (!key) return fmt::format(kDamaged, "key", settings.key);
  const Bio reader = reader_of(chain);
  for (unsigned place = 1;; ++place) {
    const Certificate one(::PEM_read_bio_X509_AUX(reader.get(), nullptr, no_passphrase, nullptr),
                          X509_free);
    if (!one && place == 1) return fmt::format(kDamaged, "certificate", settings.certificate);
    if (!one) break;
    if (::X509_check_private_key(one.get(), key.get()) != 1) continue;
    if (place == 1) return {};
    return fmt::format(
        "gateway.certificate: cannot use {1}: the key belongs to its certificate {0}; put that one "
        "first, followed by the CA certificates",
        place, settings.certificate);
  }
  return fmt::format(
      "gateway.key: cannot use {}: it does not belong to {}; install a pair that match",
      settings.key, settings.certificate);
}

std::uint64_t seconds_of(const ASN1_TIME* time) {
  std::tm parts{};
  if (::ASN1_TIME_to_tm(time, &parts) != 1) return 0;
  return static_cast<std::uint64_t>(std::max<std::time_t>(::timegm(&parts), 0));
}

std::string date_of(std::uint64_t seconds) {
  const auto time = static_cast<std::time_t>(seconds);
  std::tm parts{};
  ::gmtime_r(&time, &parts);
  return fmt::format("{:%F %T} UTC", parts);
}

std::string host_of(std::string_view url) {
  url.remove_prefix(url.find("://") + 3);
  if (url.starts_with('[')) return std::string(url.substr(1, url.find(']') - 1));
  return lower_case(url.substr(0, url.find_first_of(":/")));
}

// The gateway takes the names of this machine as one.
bool is_for(X509* certificate, const std::string& host) {
  static constexpr std::array<const char*, 3> kOwn = {"localhost", "127.0.0.1", "::1"};
  const auto fits = [&](const char* name) {
    return ::X509_check_ip_asc(certificate, name, 0) == 1 ||
           ::X509_check_host(certificate, name, 0, 0, nullptr) == 1;
  };
  const bool is_own = std::ranges::any_of(kOwn, [&](const char* own) { return host == own; });
  return is_own ? std::ranges::any_of(kOwn, fits) : fits(host.c_str());
}

std::string names_in(const X509* certificate) {
  const std::unique_ptr<GENERAL_NAMES, decltype(&GENERAL_NAMES_free)> all(
      static_cast<GENERAL_NAMES*>(
          ::X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)),
      GENERAL_NAMES_free);
  std::vector<std::string> names;
  for (int i = 0; i < std::min(sk_GENERAL_NAME_num(all.get()), 5); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(all.get(), i);
    if (name->type != GEN_DNS) continue;
    names.push_back(
        without_controls({reinterpret_cast<const char*>(::ASN1_STRING_get0_data(name->d.dNSName)),
                          static_cast<std::size_t>(::ASN1_STRING_length(name->d.dNSName))}));
  }
  return names.empty() ? "another host" : fmt::format("{}", fmt::join(names, ", "));
}

bool has_expired_authority(SSL_CTX* tls, std::uint64_t now_s) {
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs(tls, static_cast<void*>(&chain));
  for (int i = 0; i < sk_X509_num(chain); ++i)
    if (seconds_of(::X509_get0_notAfter(sk_X509_value(chain, i))) <= now_s) return true;
  return false;
}

// Returns the certificate, or its issuer in the chain if that ends earlier. Authorities further up
// do not count, because clients often know another way to a root.
X509* first_to_end(SSL_CTX* tls, X509* certificate) {
  const auto end_of = [](const X509* one) { return seconds_of(::X509_get0_notAfter(one)); };
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs(tls, static_cast<void*>(&chain));
  X509* first = certificate;
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    X509* issuer = sk_X509_value(chain, i);
    if (::X509_check_issued(issuer, certificate) != X509_V_OK) continue;
    if (end_of(issuer) >= end_of(certificate)) return certificate;
    if (first == certificate || end_of(issuer) > end_of(first)) first = issuer;
  }
  return first;
}

}  // namespace
}  // namespace pem_files

std::string why_unusable(const config::Gateway& settings) {
  std::string chain;
  std::string secret;
  std::string why = pem_files::fault_of(settings.certificate, false, chain);
  if (!why.empty()) {
    why = fmt::format("gateway.certificate: cannot use {}: it {}", settings.certificate, why);
  } else if (why = pem_files::fault_of(settings.key, true, secret); !why.empty()) {
    why = fmt::format("gateway.key: cannot use {}: it {}", settings.key, why);
  } else if (!chain.empty() && !secret.empty()) {
    why = pem_files::why_no_pair(settings, chain, secret);
  }
  ::ERR_clear_error();
  return why;
}

CertificateVerdict judge_certificate(SSL_CTX* tls, const config::Gateway& settings,
                                     std::uint64_t now_s) {
  using pem_files::date_of;
  constexpr std::uint64_t kClocksDifferS = 300;  // of this machine and the authority
  X509* certificate = tls != nullptr ? ::SSL_CTX_get0_certificate(tls) : nullptr;
  if (certificate == nullptr) return {};
  const auto about = [&](const std::string& what) {
    return fmt::format("gateway.certificate: {} {}", settings.certificate, what);
  };
  CertificateVerdict verdict;
  const std::uint64_t begins_s = pem_files::seconds_of(::X509_get0_notBefore(certificate));
  const std::uint64_t ends_s = pem_files::seconds_of(::X509_get0_notAfter(certificate));
  verdict.ends_s = ends_s;
  verdict.lasts_s = ends_s - std::min(begins_s, ends_s);
  if (now_s >= ends_s) {
    verdict.wrong_dates = about("expired at " + date_of(ends_s) + "; renew it");
  } else if (now_s + kClocksDifferS < begins_s) {
    verdict.wrong_dates =
        about("is not valid before " + date_of(begins_s) + "; wait, or set this machine's clock");
  } else if (ends_s - now_s <=
             std::min<std::uint64_t>(verdict.lasts_s / 5, agent::kLongestPassWarningS)) {
    verdict.warnings.push_back(about("expires at " + date_of(ends_s) + "; renew it"));
  }
  if (const X509* first = pem_files::first_to_end(tls, certificate); first != certificate) {
    verdict.ends_s = pem_files::seconds_of(::X509_get0_notAfter(first));
    verdict.lasts_s = verdict.ends_s -
                      std::min(pem_files::seconds_of(::X509_get0_notBefore(first)), verdict.ends_s);
  }
  const std::string host = pem_files::host_of(settings.url);
  if (!settings.behind_proxy && !pem_files::is_for(certificate, host)) {
    verdict.wrong_name = about(
        fmt::format("is for {}, not for {}; use a certificate for that host, or change gateway.url",
                    pem_files::names_in(certificate), host));
  }
  for (const std::string& wrong : {verdict.wrong_dates, verdict.wrong_name})
    if (!wrong.empty()) verdict.warnings.push_back(wrong);
  if (pem_files::has_expired_authority(tls, now_s))
    verdict.warnings.push_back(about("contains an expired CA certificate; get the current chain"));
  ::ERR_clear_error();
  return verdict;
}

}  // namespace sluice::gateway
