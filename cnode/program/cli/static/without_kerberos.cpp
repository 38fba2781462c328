// Debian's libpq calls Kerberos and LDAP, and Kerberos has no static library. So the program that
// is linked statically supports neither: these functions fail, and libpq reports that.
//
// The callers pass arguments that are not named here, which the C calling conventions allow.
#include <cstddef>
#include <cstdint>

namespace {

constexpr std::uint32_t kGssUnavailable = 16U << 16;
constexpr int kLdapNotSupported = -12;

struct GssBuffer {
  std::size_t length;
  const char* value;
};

}  // namespace

#define SUPERVISORRING_NO_GSS(name)          \
  std::uint32_t name(std::uint32_t* minor) { \
    *minor = 0;                              \
    return kGssUnavailable;                  \
  }
#define SUPERVISORRING_NO_LDAP(name) \
  int name() { return kLdapNotSupported; }

extern "C" {

void* GSS_C_NT_HOSTBASED_SERVICE = nullptr;

SUPERVISORRING_NO_GSS(gss_acquire_cred)
SUPERVISORRING_NO_GSS(gss_delete_sec_context)
SUPERVISORRING_NO_GSS(gss_import_name)
SUPERVISORRING_NO_GSS(gss_init_sec_context)
SUPERVISORRING_NO_GSS(gss_release_buffer)
SUPERVISORRING_NO_GSS(gss_release_cred)
SUPERVISORRING_NO_GSS(gss_release_name)
SUPERVISORRING_NO_GSS(gss_unwrap)
SUPERVISORRING_NO_GSS(gss_wrap)
SUPERVISORRING_NO_GSS(gss_wrap_size_limit)

std::uint32_t gss_display_status(std::uint32_t* minor, std::uint32_t /*status*/, int /*type*/,
                                 void* /*mechanism*/, std::uint32_t* context, GssBuffer* text) {
  static constexpr char kText[] = "this ringnode is linked without Kerberos";
  *text = {sizeof kText - 1, kText};
  return *minor = *context = 0;
}

// libpq calls no other LDAP function after this one has failed.
void* ldap_init() { return nullptr; }

SUPERVISORRING_NO_LDAP(ldap_count_entries)
SUPERVISORRING_NO_LDAP(ldap_err2string)
SUPERVISORRING_NO_LDAP(ldap_first_entry)
SUPERVISORRING_NO_LDAP(ldap_get_values_len)
SUPERVISORRING_NO_LDAP(ldap_msgfree)
SUPERVISORRING_NO_LDAP(ldap_result)
SUPERVISORRING_NO_LDAP(ldap_search_st)
SUPERVISORRING_NO_LDAP(ldap_set_option)
SUPERVISORRING_NO_LDAP(ldap_simple_bind)
SUPERVISORRING_NO_LDAP(ldap_unbind)
SUPERVISORRING_NO_LDAP(ldap_value_free_len)

}  // extern "C"
