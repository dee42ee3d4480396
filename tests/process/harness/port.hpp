/// A network namespace and its TAP device. Free of CAF.
#pragma once

#include <cstddef>
#include <string>
#include <utility>

namespace process_test {

/// File descriptor that closes on destruction.
class descriptor {
public:
  descriptor() = default;
  explicit descriptor(int number) noexcept : number_{number} {
    // nop
  }
  descriptor(descriptor&& other) noexcept : number_{std::exchange(other.number_, -1)} {
    // nop
  }
  descriptor& operator=(descriptor&& other) noexcept {
    std::swap(number_, other.number_);
    return *this;
  }
  ~descriptor();

  [[nodiscard]] int number() const noexcept {
    return number_;
  }

private:
  int number_ = -1;
};

/// Namespace with one interface. Both live as long as this object, and the namespace as long as a process is in it.
struct port {
  descriptor name_space; ///< Descriptor for `setns`.
  descriptor cable; ///< TAP device. Reads return the frames that the namespace sends, and writes deliver frames to it.
};

/// Maximum number of ports per network.
inline constexpr std::size_t ports_max = 250;

/// Creates port `number` of a network with `ports` ports. All know each other's hardware addresses, so frames contain
/// only IP, as on links between routers. Throws `std::system_error` without the necessary permission, or without TAP.
port make_port(std::size_t number, std::size_t ports);

/// Returns the IPv4 address of a port.
std::string address_of_port(std::size_t number);

/// Returns the port to which a frame is addressed, or `ports_max` if there is none.
std::size_t destination_of(const unsigned char* frame, std::size_t bytes);

/// Returns the namespace of the calling thread. Throws `std::system_error`.
descriptor current_namespace();

/// Moves the calling thread and its later children. Throws `std::system_error`.
void enter_namespace(const descriptor& where);

} // namespace process_test
