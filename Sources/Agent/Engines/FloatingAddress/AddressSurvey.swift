// Asks the network who has the floating address, for the doctor. It changes nothing.

import Base
public import Doctor
public import EventLoop

extension AddressSurvey {
    private static let questions = 3
    private static let interval = Duration.milliseconds(200)

    /// Asks for an IPv4 address on the interface whose network contains it.
    public static func take(of host: String, _ loop: Loop, completion: @escaping (AddressSurvey) -> Void) {
        var survey = AddressSurvey(address: host)
        var timer: LoopTimer?
        func finish(_ error: UVError?) {
            timer?.cancel()
            timer = nil
            survey.error = error?.description
            completion(survey)
        }
        do throws(UVError) {
            let place = try AddressPlace(host)
            survey.hardwareAddresses = place.macs.map(\.description)
            guard let interface = place.interface else { return finish(nil) }
            survey.interface = interface.name
            let link = try AddressLink(loop, address: place.address, on: interface) {
                guard case .answer(let mac) = $0 else { return }
                survey.answers = (survey.answers + [mac.description]).uniqued
            }
            var asked = 0
            timer = loop.every(interval) {
                guard asked < questions else { return finish(nil) }
                asked += 1
                do throws(UVError) {
                    try link.send(ARPPacket(senderMAC: interface.mac, target: place.address))
                } catch {
                    finish(error)
                }
            }
        } catch {
            finish(error)
        }
    }
}
